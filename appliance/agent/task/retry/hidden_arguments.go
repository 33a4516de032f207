package retry

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/words"
	"signalbox/appliance/kit/redact"
	"signalbox/store"
)

// A sender can hide arguments with argsrepr and kwargsrepr. Only Celery's events of the first attempt obey that, and an agent whose
// worker runs signalbox_celery. So a project that has those events stores no other arguments.

// MaskedArguments is JSON.
const MaskedArguments = `"` + redact.Mask + `"`

// PassOnHiddenArguments lets a rebuilt retry show no more than its original. The agent sends it without argsrepr and kwargsrepr, so
// every report of it has the real values. It runs for the agent's result and for each event, because they come in any order.
func PassOnHiddenArguments(tx *store.Tx, projectNo int64, engineName, retryID string) error {
	if engineName != engine.Celery {
		return nil
	}
	made, err := ThatMade(tx, projectNo, engineName, retryID)
	if made == nil || err != nil || made.TaskID == retryID {
		return err
	}
	original, err := task.Select(tx, projectNo, engineName, made.TaskID)
	if err != nil || original.CanRepeatArguments() {
		return store.NoRowIsZero(err)
	}
	head, err := task.Find(tx, projectNo, engineName, retryID)
	if err != nil || head.No == 0 {
		return err
	}
	if given, err := retryGaveArguments(tx, made.ID); err != nil || given {
		return err
	}
	for field, value := range map[string][]byte{"args": original.Args, "kwargs": original.Kwargs} {
		if len(value) == 0 {
			value = []byte(MaskedArguments)
		}
		replaced := celerysText // the agent masks the retry as it masked the original
		if isText(value) {
			replaced = anyReport
		}
		if err := replaceArguments(tx, head.No, field, value, replaced); err != nil {
			return err
		}
	}
	return nil
}

// Unnamed has, by task name, the arguments of the tasks whose rebuilt retry an agent may have sent and has not named yet. Until
// it does, any task of that name may be the retry.
type Unnamed map[string]*originals

// originals are the arguments that are known only as text, which may be the sender's.
type originals struct {
	hidden []Arguments // with a placeholder
	plain  [][]uint32  // the words of the others, from which the sender may have left something out
}

func (u Unnamed) add(name string, a Arguments) {
	if !isText(a.Args) && !isText(a.Kwargs) {
		return
	}
	if u[name] == nil {
		u[name] = &originals{}
	}
	if o := u[name]; len(signsOfHiding(a.Args))+len(signsOfHiding(a.Kwargs)) > 0 {
		o.hidden = append(o.hidden, a)
	} else {
		o.plain = append(o.plain, wordsOf(a.Args, a.Kwargs))
	}
}

// MayReveal reports whether a task's arguments may be the real values of such a retry: they lack the placeholders that the sender
// puts into other tasks of that name, or they show all that an original shows, and more.
func (u Unnamed) MayReveal(name string, args, kwargs []byte) bool {
	o := u[name]
	if o == nil {
		return false
	}
	if len(o.hidden) > 0 && !slices.ContainsFunc(o.hidden, func(original Arguments) bool {
		return isHiddenLike(original.Args, args) && isHiddenLike(original.Kwargs, kwargs)
	}) {
		return true
	}
	shown := wordsOf(args, kwargs)
	isMissing := func(word uint32) bool { return !slices.Contains(shown, word) }
	return slices.ContainsFunc(o.plain, func(original []uint32) bool {
		return len(original) < len(shown) && !slices.ContainsFunc(original, isMissing)
	})
}

func wordsOf(args, kwargs []byte) []uint32 {
	return slices.Collect(words.Text(nil).AppendJSON(string(args)).AppendJSON(string(kwargs)).Hashes())
}

func isText(stored []byte) bool { return bytes.HasPrefix(stored, []byte(`"`)) }

func isHiddenLike(original, other []byte) bool {
	signs := signsOfHiding(other)
	return !slices.ContainsFunc(signsOfHiding(original), func(sign string) bool { return !slices.Contains(signs, sign) })
}

// celeryCutsAt is a little below the default length at which Celery cuts its text with an ellipsis.
const celeryCutsAt = 1000

// signsOfHiding returns what shows that stored arguments are a sender's text, and not the one that Celery makes of the values.
func signsOfHiding(stored []byte) []string {
	var text string
	if !isText(stored) || json.Unmarshal(stored, &text) != nil {
		return nil
	}
	if strings.IndexAny(text, "([{") != 0 {
		return []string{"free text"}
	}
	// A mask of ours or of the agent says nothing about the sender, and is applied to the retry too.
	signs := placeholder.FindAllString(strings.ReplaceAll(text, redact.MaskPrefix, ""), -1)
	return slices.DeleteFunc(signs, func(sign string) bool { return sign == "..." && len(text) >= celeryCutsAt })
}
