package rule

import "time"

// maxAlikeAnHour is how many tasks of one name and reason get a notification of their own in one hour of the clock.
const maxAlikeAnHour = 3

// giveUp notifies the rule's channels that it can do no more about the cause.
func (t turn) giveUp(why string) error { return t.report(t.gaveUpTitle(), why) }

func (t turn) gaveUpTitle() string {
	return "automation rule " + t.rule.Name + " has stopped trying for " + t.run.Subject
}

// reportUndone notifies the rule's channels of work that stays undone. The run's outcome must then end in why. Such runs do not count
// against the rule, so nothing else would keep an outage from sending a notification for each task.
func (t turn) reportUndone(title, what, why string) error {
	earlier, err := countEndedAlike(t.tx, t.run, why, t.tx.Now().Truncate(time.Hour))
	switch {
	case err != nil || earlier >= maxAlikeAnHour:
		return err
	case earlier == maxAlikeAnHour-1:
		why += ". Further tasks like it are not announced for up to an hour. List them with `signalbox tasks list --undone`"
	}
	return t.report(title, what+why)
}

func (t turn) report(title, why string) error {
	if _, err := maker(t.tx, t.rule); refused(err) || !t.rule.IsEnabled || !t.rule.StoppedAt.IsZero() {
		return nil
	}
	_, _, err := t.tell(title, "It fired because "+t.run.Reason+", but "+why+".")
	return err
}
