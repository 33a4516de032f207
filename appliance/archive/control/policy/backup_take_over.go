package policy

import "fmt"

// A take-over has the server forget a directory's daemon. Each of its backups is then without a source until it is added again.

const disconnected = "the directory is no longer connected to its destination"

// reconnectCommand also takes over a destination on the machine that was replaced, since its daemon has gone with the directory's.
func (j *backupJudge) reconnectCommand() string {
	b := j.p.Rule.Backup
	if j.source.No == 0 && b.To.Machine == b.From.Machine {
		return b.AddCommand() + " --take-over"
	}
	return b.AddCommand()
}

// withoutSource is the reason why such a backup is unmet.
func (w *world) withoutSource(p *Policy) string {
	add, restore := w.judge(p, Plan{}).reconnectCommand(), p.RestoreCommand()
	if names := w.lackedByNewDaemon(p); len(names) > 0 {
		return fmt.Sprintf("the directory lacks %s; to bring it back, run `%s`; to resume this backup, run `%s`", named(names[0], len(names)), restore, add)
	}
	return fmt.Sprintf("%s; to resume the backup, run `%s`; if the directory lacks files, `%s` brings them back", disconnected, add, restore)
}

// lackedByNewDaemon names what only the backup has. It is empty until a new daemon has listed the directory.
func (w *world) lackedByNewDaemon(p *Policy) []string {
	for _, m := range w.machines {
		if m.Name != p.Rule.Backup.From.DaemonName() || w.listed[m.No].IsZero() || w.unhashed[m.No].Others > 0 || m.Away.Disk {
			continue
		}
		resumed := *p
		resumed.Rule.Source = m.ID
		names, _ := w.judge(&resumed, Plan{}).onlyInBackup()
		return names
	}
	return nil
}
