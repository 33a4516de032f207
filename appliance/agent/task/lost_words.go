package task

import "strings"

// People read "lost" for both Lost and Orphaned tasks, with one of these reasons. A filter takes a reason in place of a state.
const (
	WorkerDied     = "worker_died"
	WorkerWentAway = "outcome_unknown"
)

// LossReason says why a task is shown as lost. state is Lost or Orphaned.
func LossReason(state string) string {
	return strings.ReplaceAll(FilterWord(state), "_", " ")
}

// LossLabel is the state that people read, with its reason. state is Lost or Orphaned.
func LossLabel(state string) string { return Lost + " (" + LossReason(state) + ")" }

// FilterWords lists what people are offered as a state in a filter.
func FilterWords() []string { return append(States(), Lost, WorkerDied, WorkerWentAway, MayNotHaveRun) }

// FilterState is the state that selects all tasks which are shown with the word. Any other word stands for itself.
func FilterState(word string) string {
	switch word {
	case Lost:
		return AllLost
	case WorkerDied:
		return Lost
	case WorkerWentAway:
		return Orphaned
	}
	return word
}

// FilterWord is the reverse of FilterState.
func FilterWord(state string) string {
	switch state {
	case AllLost:
		return Lost
	case Lost:
		return WorkerDied
	case Orphaned:
		return WorkerWentAway
	}
	return state
}

// CountWord adds up the counts of the states that are shown with the word. The API counts lost tasks under started too.
func CountWord(counts map[string]int64, word string) int64 {
	switch state := FilterState(word); state {
	case AllLost:
		return counts[Lost] + counts[Orphaned]
	case Started:
		return counts[Started] - counts[Lost] - counts[Orphaned]
	default:
		return counts[state]
	}
}

// ShownStates lists the words under which tasks are counted.
func ShownStates() []string { return append(States(), Lost) }

// UnnamedWorker stands for a process that has taken a task without telling its worker's name.
const UnnamedWorker = "an unnamed worker"

// WorkerPhrase is "worker NAME", or UnnamedWorker.
func WorkerPhrase(name string) string {
	if name == "" {
		return UnnamedWorker
	}
	return "worker " + name
}
