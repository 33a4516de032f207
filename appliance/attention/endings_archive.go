package attention

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/notify"
)

const (
	// firstReport is how long a daemon that has just started may take to find that its torrent client is still down.
	firstReport = 30 * time.Second
	// troublePause is the least time between two runs of an automation rule for one kind of a policy's trouble.
	troublePause = time.Hour

	noAllClear = "This is no all-clear: nothing shows that the problem was solved."
)

var archiveEnders = map[*condition.Condition]ender{
	condition.CopyCorrupt:    ofDaemon(archiveEnd.rot),
	condition.CopyIncomplete: ofDaemon(archiveEnd.incompleteCopy),
	condition.ContentLost:    inArchive(archiveEnd.lostContent),

	condition.LastCopy:       inArchive(archiveEnd.purge),
	condition.PurgeWaits:     inArchive(archiveEnd.purge),
	condition.JobHeld:        inArchive(archiveEnd.heldJob),
	condition.JobFailed:      inArchive(archiveEnd.failedJob),
	condition.BatchFailed:    inArchive(archiveEnd.batch),
	condition.BatchStalled:   inArchive(archiveEnd.stalledBatch),
	condition.MoveUnfinished: ofDaemon(archiveEnd.move),

	condition.PolicyUnmet:       ofPolicy(archiveEnd.shortfall),
	condition.RefreshHeld:       ofPolicy(archiveEnd.shortfall),
	condition.PolicyBehind:      ofPolicy(archiveEnd.backlog),
	condition.BackupStale:       ofPolicy(archiveEnd.staleBackup),
	condition.PolicyInterrupted: ofPolicy(archiveEnd.interruption),
	condition.PolicyIgnoresIcon: ofPolicy(archiveEnd.ignoredIcon),
	condition.PolicyMissing:     ofDaemon(archiveEnd.unkept),

	condition.DaemonOffline: ofDaemon(archiveEnd.offline),
	condition.AwayTooLong:   ofDaemon(archiveEnd.away),
	condition.DaemonPaused:  ofDaemon(archiveEnd.pause),
	condition.DaemonVersion: ofDaemon(archiveEnd.version),
	condition.DaemonClock:   ofDaemon(archiveEnd.clock),
	condition.StateMismatch: ofDaemon(archiveEnd.mismatch),
	condition.TorrentClient: ofDaemon(archiveEnd.storage),
	condition.ContentRoot:   ofDaemon(archiveEnd.storage),

	condition.RouteBroken:      inArchive(archiveEnd.route),
	condition.RouteQuarantined: inArchive(archiveEnd.route),
	condition.RouteFallback:    inArchive(archiveEnd.route),
}

// archiveEnd is a case of the archive that its finder no longer returns.
type archiveEnd struct {
	notify.Subject
	v     survey
	facts *archiveFacts
}

var (
	notKnownYet    = notify.Ending{}
	alertDismissed = removed("", "The alert was dismissed.")
)

func inArchive(end func(archiveEnd, context.Context) (notify.Ending, error)) ender {
	return func(v survey, ctx context.Context, x notify.Subject) (notify.Ending, error) {
		f, err := v.archiveFacts(ctx)
		if err != nil {
			return notKnownYet, err
		}
		return end(archiveEnd{x, v, f}, ctx)
	}
}

// ofDaemon asks only about a daemon that is still known.
func ofDaemon(end func(archiveEnd, context.Context, *daemonFacts) (notify.Ending, error)) ender {
	return inArchive(func(e archiveEnd, ctx context.Context) (notify.Ending, error) {
		d := e.facts.daemonByID(e.ID)
		if d.No == 0 {
			return removed("", "The daemon was forgotten."), nil
		}
		return end(e, ctx, d)
	})
}

// ofPolicy asks only about a policy that is enabled.
func ofPolicy(end func(archiveEnd, context.Context, *policy.Policy) (notify.Ending, error)) ender {
	return inArchive(func(e archiveEnd, ctx context.Context) (notify.Ending, error) {
		switch p := e.facts.policy(e.ID); {
		case p.No == 0:
			return removed("a policy was removed, and makes no more copies", noAllClear), nil
		case !p.InterruptedAt.IsZero(): // nobody has decided yet
			return notKnownYet, nil
		case !p.Enabled:
			return removed("policy "+p.Name+" was disabled, and makes no more copies", noAllClear), nil
		default:
			return end(e, ctx, p)
		}
	})
}

func sequelEnding(sequel copies.Sequel, title, evidence string) notify.Ending {
	switch sequel {
	case copies.Intact:
		return recovered(title, evidence)
	case copies.NowLost: // which has its own alert
		return expired
	case copies.Dropped:
		return removed("", "It is no longer tracked: it was dismissed, forgotten, removed, renamed or replaced.")
	}
	return notKnownYet
}

// Here and below, any other key is that of an entry, which only automation rules have had.
func (e archiveEnd) rot(ctx context.Context, d *daemonFacts) (notify.Ending, error) {
	resource, isCase := strings.CutPrefix(e.Key, copyKey(d.ID, ""))
	if !isCase {
		return expired, nil
	}
	name, sequel, err := e.v.src.Archive.Copies.AfterRot(ctx, d.No, resource)
	return sequelEnding(sequel, "the copy of "+name+" at "+d.Name+" has no corrupt files any more", "They were repaired or accepted."), err
}

func (e archiveEnd) incompleteCopy(ctx context.Context, d *daemonFacts) (notify.Ending, error) {
	content, isCase := strings.CutPrefix(e.Key, copyKey(d.ID, ""))
	if !isCase {
		return expired, nil
	}
	name, sequel, err := e.v.src.Archive.Copies.AfterLoss(ctx, content, d.No)
	return sequelEnding(sequel, "the copy of "+name+" at "+d.Name+" is complete again", ""), err
}

func (e archiveEnd) lostContent(ctx context.Context) (notify.Ending, error) {
	content, isCase := strings.CutPrefix(e.Key, lostKeyPrefix)
	if !isCase {
		return expired, nil
	}
	name, sequel, err := e.v.src.Archive.Copies.AfterLoss(ctx, content, 0)
	return sequelEnding(sequel, name+" is no longer lost", "A daemon lists a complete copy again."), err
}

// jobEnding is zero for a job that is still open.
func jobEnding(j *job.Job) notify.Ending {
	switch j.State {
	case pb.JobState_JOB_STATE_COMPLETED:
		return recovered("the job for "+j.Title+" has completed", "")
	case pb.JobState_JOB_STATE_CANCELLED:
		return removed("", "The job was cancelled, or its content was restored.")
	case pb.JobState_JOB_STATE_FAILED:
		return removed("", "The job has failed, or was abandoned.")
	case pb.JobState_JOB_STATE_UNSPECIFIED:
		return expired
	}
	return notKnownYet
}

func (e archiveEnd) purge(ctx context.Context) (notify.Ending, error) {
	j, err := e.v.src.Archive.Jobs.Find(ctx, e.ID)
	return jobEnding(&j), err
}

// heldJob waits for the job's end, because a job that is retried is often held again.
func (e archiveEnd) heldJob(ctx context.Context) (notify.Ending, error) {
	j, err := e.v.src.Archive.Jobs.Find(ctx, e.ID)
	if j.State == pb.JobState_JOB_STATE_WAITING && j.Wait == pb.WaitReason_WAIT_REASON_RETENTION {
		return recovered("the job for "+j.Title+" needs no decision any more", "It only waits for the end of its retention."), err
	}
	return jobEnding(&j), err
}

func (e archiveEnd) failedJob(ctx context.Context) (notify.Ending, error) {
	if hasLasted(e.Subject, overFor, e.v.src.Clock.Now()) {
		return expired, nil
	}
	j, err := e.v.src.Archive.Jobs.Find(ctx, e.ID)
	return recovered("a later job has succeeded for "+j.Title, ""), err
}

func (e archiveEnd) batch(ctx context.Context) (notify.Ending, error) {
	b, err := e.v.src.Archive.Batches.Show(ctx, e.ID.String())
	switch {
	case fault.Is(err, fault.NotFound), hasLasted(e.Subject, overFor, e.v.src.Clock.Now()):
		return expired, nil
	case err != nil, b.State == batch.Started: // it is being retried
		return notKnownYet, err
	case b.State != batch.Finished:
		return removed("", "The batch was cancelled."), nil
	}
	return recovered("the failed items of batch "+b.Title+" have been redone", ""), nil
}

// stalledBatch waits for the last item to start, because a large batch stalls again after each round of purges.
func (e archiveEnd) stalledBatch(ctx context.Context) (notify.Ending, error) {
	b, err := e.v.src.Archive.Batches.Show(ctx, e.ID.String())
	switch {
	case fault.Is(err, fault.NotFound):
		return expired, nil
	case err != nil, b.Counts[batch.Queued].Items > 0:
		return notKnownYet, err
	case b.State == batch.Withdrawn:
		return removed("", "The batch was cancelled."), nil
	}
	return recovered("batch "+b.Title+" no longer waits for a purge", ""), nil
}

func (e archiveEnd) move(ctx context.Context, d *daemonFacts) (notify.Ending, error) {
	id, err := uuid.Parse(strings.TrimPrefix(e.Key, moveKeyPrefix))
	if err != nil { // the key of an entry
		return expired, nil
	}
	isMoved, err := e.v.src.Archive.Jobs.IsMoved(ctx, id)
	if err != nil || !isMoved {
		return alertDismissed, err
	}
	j, err := e.v.src.Archive.Jobs.Find(ctx, id)
	return recovered("the move of "+j.Title+" has finished", "It was evicted at "+d.Name+"."), err
}

// shortfall takes no waiting, as during a retry, for a recovery.
func (e archiveEnd) shortfall(ctx context.Context, p *policy.Policy) (notify.Ending, error) {
	shortfalls, err := e.v.shortfalls(ctx, e.facts, p)
	name, isCase := strings.CutPrefix(e.Key, shortfallKey(p.ID, ""))
	if !isCase {
		return e.trouble(p, shortfalls), err
	}
	x, isKept := shortfalls[name]
	switch {
	case !isKept:
		return unkeptEnding(p, name), err
	case x.Verdict != policy.Met:
		return notKnownYet, err
	case x.Kind.IsHold():
		return recovered("the backup of "+name+" is no longer on hold", "The change was approved or undone."), err
	case x.IsBackup:
		return e.safeAgain(ctx, p, name)
	case name == "":
		return recovered("policy "+p.Name+" is no longer blocked", ""), err
	}
	return recovered("policy "+p.Name+" is no longer blocked for "+name, "It has the copies that the policy asks for."), err
}

// safeAgain goes by the backup's present state, since other trouble may have begun after the reported one ended.
func (e archiveEnd) safeAgain(ctx context.Context, p *policy.Policy, name string) (notify.Ending, error) {
	all, err := e.v.src.Archive.Backups.Statuses(ctx)
	for _, b := range all {
		isInTrouble := b.State == backups.AtRisk && b.Trouble != backups.OneDisk || b.State == backups.Lost
		if isInTrouble && b.Policy.No == p.No && strings.HasPrefix(name, b.Source()+" to "+b.Destination()) {
			return notKnownYet, err
		}
	}
	return recovered("the backup of "+name+" is safe again", ""), err
}

// unkeptEnding is for content that has left the policy, and so has taken its problem with it.
func unkeptEnding(p *policy.Policy, name string) notify.Ending {
	const why = "It was renamed, removed or excluded. " + noAllClear
	if name == "" { // a problem of the whole policy
		return removed("", "Policy "+p.Name+" no longer reports it. "+noAllClear)
	}
	return removed("policy "+p.Name+" no longer copies "+name, why)
}

// trouble ends the entry for one kind of reason.
func (e archiveEnd) trouble(p *policy.Policy, shortfalls map[string]policy.Shortfall) notify.Ending {
	for _, x := range shortfalls {
		if x.Verdict != policy.Met && troubleKey(p.ID, x.Kind) == e.Key {
			return notKnownYet
		}
	}
	if e.v.isWithin(e.Since, troublePause) {
		return notKnownYet
	}
	return expired
}

func (e archiveEnd) backlog(ctx context.Context, p *policy.Policy) (notify.Ending, error) {
	overdue, err := e.v.src.Archive.Policies.HasOverdue(ctx, p)
	switch {
	case overdue:
		return notKnownYet, err
	case p.Unmet > 0:
		return removed("", "No copy is overdue any more, but the policy is blocked for some content."), err
	}
	return recovered("policy "+p.Name+" has caught up", "No copy is overdue any more."), err
}

func (e archiveEnd) staleBackup(_ context.Context, p *policy.Policy) (notify.Ending, error) {
	source := e.facts.daemonByID(p.Rule.Source)
	switch {
	case source.No == 0:
		return removed("", "Its source was forgotten."), nil
	case !source.Online:
		return notKnownYet, nil
	case p.Unmet > 0:
		return removed("policy "+p.Name+" has checked "+source.Name+" again, but is blocked", p.UnmetWhy), nil
	}
	return recovered("policy "+p.Name+" has checked the files of "+source.Name+" again", "It copies what has changed."), nil
}

func (archiveEnd) interruption(_ context.Context, p *policy.Policy) (notify.Ending, error) {
	return recovered("policy "+p.Name+" is enabled again", ""), nil
}

func (archiveEnd) ignoredIcon(_ context.Context, p *policy.Policy) (notify.Ending, error) {
	return recovered("the ignore patterns of policy "+p.Name+" were changed", ""), nil
}

func (e archiveEnd) unkept(context.Context, *daemonFacts) (notify.Ending, error) {
	if slices.ContainsFunc(e.facts.policies, func(p *policy.Policy) bool { return p.Enabled }) {
		return recovered("the archive has an enabled policy again", ""), nil
	}
	return expired, nil
}
