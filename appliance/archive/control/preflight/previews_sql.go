package preflight

import (
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	known "signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/jobsql"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/term"
	"signalbox/store"
)

// selectPeer reads a daemon; jobNo is a job that is not counted among its active ones.
func selectPeer(tx store.Reader, id uuid.UUID, jobNo int64) (p Peer, ok bool, err error) {
	var minor uint32
	err = tx.QueryRow(`SELECT daemon_no, id, name, role, online, paused, minor, limits,
			(SELECT count(*) FROM archive_participants a WHERE a.daemon_no = d.daemon_no AND a.closed = 0 AND a.job_no <> ?)
		FROM daemons d WHERE id = ? AND forgotten_at IS NULL`, jobNo, id).
		Scan(&p.Ref.No, &p.Ref.ID, &p.Name, &p.Role, &p.Online, &p.Paused, &minor, archive.Column(&p.Limits), &p.ActiveJobs)
	if ok, err = store.Found(err); !ok {
		return p, false, err
	}
	p.Mismatch = archive.Mismatch(p.Name, minor, archive.Minor)
	p.Capabilities, err = registry.DaemonCapabilities(tx, p.Ref.No)
	return p, err == nil, err
}

// selectEviction finds the latest EVICT that rests on a resource of a daemon, or has given up its source for it.
func selectEviction(tx store.Reader, daemonNo int64, resourceID string) (e Eviction, ok bool, err error) {
	ok, err = store.Found(tx.QueryRow(`SELECT j.job_no, j.id, v.released_at IS NULL OR j.`+jobsql.Open+` AND j.committed = 1 AS active
		FROM archive_jobs j JOIN archive_reservations v ON v.job_no = j.job_no
		WHERE j.operation = ?1 AND j.target_daemon_no = ?2 AND v.daemon_no = ?2 AND v.kind = 'resource' AND v.name = ?3
			AND (active OR j.state = ?4)
		ORDER BY active DESC, j.job_no DESC LIMIT 1`, int32(pb.JobOperation_JOB_OPERATION_EVICT), daemonNo, resourceID,
		int32(pb.JobState_JOB_STATE_COMPLETED)).Scan(&e.no, &e.Job, &e.Active))
	return e, ok, err
}

// groupTransfer is a job that copies a member of a group.
type groupTransfer struct {
	id  uuid.UUID
	def *pb.JobDefinition
}

// selectGroupTransfers finds the latest transfers to a daemon of other torrents whose group had the resource.
func selectGroupTransfers(tx store.Reader, targetNo int64, resourceID string) ([]groupTransfer, error) {
	list, err := store.All(tx, func(row *store.Row) (j groupTransfer, err error) {
		err = row.Scan(&j.id, archive.Column(&j.def))
		return j, err
	}, `SELECT j.id, j.definition FROM archive_reservations v CROSS JOIN archive_jobs j ON j.job_no = v.job_no
		WHERE v.kind = 'destination' AND v.name = ? AND v.daemon_no = ? AND j.definition IS NOT NULL
		ORDER BY v.reservation_no DESC LIMIT ?`, archive.GroupReservation(resourceID), targetNo, archive.MaxGroupMembers)
	return slices.DeleteFunc(list, func(j groupTransfer) bool { return j.def.GetSource().GetResourceId() == resourceID }), err
}

// selectParent reads the definition and the commit of a completed job.
func selectParent(tx store.Reader, id uuid.UUID) (def *pb.JobDefinition, _ *pb.CommitEvidence, ok bool, err error) {
	var step *pb.StepEvidence
	ok, err = store.Found(tx.QueryRow(`SELECT j.definition, e.evidence FROM archive_jobs j
			JOIN archive_evidence e ON e.job_no = j.job_no AND e.step = ?
		WHERE j.id = ? AND j.state = ? AND j.`+jobsql.TransferOrAdopt+` AND j.definition IS NOT NULL`, int32(pb.JobStep_JOB_STEP_COMMIT), id,
		int32(pb.JobState_JOB_STATE_COMPLETED)).Scan(archive.Column(&def), archive.Column(&step)))
	return def, step.GetCommit(), ok, err
}

// selectChangesOnly reports a job that has requested only what its copy lacked.
func selectChangesOnly(tx store.Reader, id uuid.UUID) (only bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_jobs j CROSS JOIN archive_previews v ON v.job_no = j.job_no
		WHERE j.id = ? AND v.summary ->> 'changes_only')`, id)
}

// selectEvicted reads what the eviction of a folder releases; nothing for a torrent, or a job of an earlier version.
func selectEvicted(tx store.Reader, def *pb.JobDefinition) ([]folder.File, error) {
	var no int64
	id, _ := uuid.Parse(def.GetJobId())
	if found, err := store.Found(tx.QueryRow(`SELECT job_no FROM archive_jobs WHERE id = ?`, id).Scan(&no)); !found {
		return nil, err
	}
	return known.EvictedBy(tx, no)
}

// selectOpenAt reports whether a daemon is the source of a job and has yet to acknowledge its end.
func selectOpenAt(tx store.Reader, id uuid.UUID, daemonNo int64) (open bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_jobs j JOIN archive_participants p ON p.job_no = j.job_no
		WHERE j.id = ? AND p.daemon_no = ? AND p.role = ? AND p.closed = 0)`, id, daemonNo, int32(pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE))
}

const previewSelect = `SELECT preview_no, id, operation, request, state, created_by, coalesce(source_content_revision, ''),
		coalesce(target_content_revision, ''), draft, summary, warnings, error, coalesce(job_no, 0),
		(SELECT j.id FROM archive_jobs j WHERE j.job_no = archive_previews.job_no), created_at, finished_at, plan_sha256
	FROM archive_previews WHERE `

// storedSummary is the summary column. It holds the warnings' codes because older versions need plain strings in theirs.
type storedSummary struct {
	Summary
	WarningCodes []string `json:"warning_codes,omitempty"`
}

func scanPreview(row *store.Row) (p Preview, err error) {
	var stored storedSummary
	err = row.Scan(&p.No, &p.ID, &p.Operation, store.JSON(&p.Request), &p.State, &p.By, &p.SourceRev, &p.TargetRev, archive.Column(&p.Draft),
		store.JSON(&stored), store.JSON(&p.Warnings), archive.Column(&p.Error), &p.JobNo, &p.Job, &p.CreatedAt, &p.FinishedAt, &p.PlanSHA256)
	p.Summary, p.WarningCodes = stored.Summary, term.PadCodes(stored.WarningCodes, p.Warnings)
	return p, err
}

// PreviewByNo finds a preview by its number.
func PreviewByNo(tx store.Reader, no int64) (Preview, bool, error) {
	p, err := scanPreview(tx.QueryRow(previewSelect+`preview_no = ?`, no))
	ok, err := store.Found(err)
	return p, ok, err
}

func previewByID(tx store.Reader, id uuid.UUID) (Preview, error) {
	p, err := scanPreview(tx.QueryRow(previewSelect+`id = ?`, id))
	if fault.Is(err, fault.NotFound) {
		return Preview{}, fault.New(fault.NotFound, "there is no preview %s", id)
	}
	return p, err
}

func previewsRunning(tx store.Reader) ([]Preview, error) {
	return store.All(tx, scanPreview, previewSelect+`state = 'running' ORDER BY preview_no`)
}

// PreviewFiles returns up to limit planned files after the index; with changes, only those that have one of them.
func PreviewFiles(tx store.Reader, previewNo, after int64, limit int, changes ...Change) ([]PlannedFile, error) {
	return store.All(tx, func(row *store.Row) (f PlannedFile, err error) {
		err = row.Scan(&f.Index, &f.Path, &f.Action, &f.Method, &f.Logical, &f.Warning, &f.Kind, &f.Change)
		return f, err
	}, `SELECT file_index, path, action, method, logical_bytes, warning, kind, change FROM archive_preview_files
		WHERE preview_no = ? AND file_index > ? AND (? = 0 OR change IN (SELECT value FROM json_each(?))) ORDER BY file_index LIMIT ?`,
		previewNo, after, len(changes), store.JSON(changes), limit)
}

func insertPreview(tx *store.Tx, p *Preview) error {
	res, err := tx.Exec(`INSERT INTO archive_previews (id, operation, request, state, created_by, summary, created_at)
		VALUES (?, ?, ?, ?, ?, ?, ?)`, p.ID, int32(p.Operation), store.JSON(p.Request), string(p.State), p.By, store.JSON(storedSummary{Summary: p.Summary}), p.CreatedAt)
	p.No = res.LastInsertID()
	return err
}

func updatePreview(tx *store.Tx, p *Preview) error {
	return tx.Do(`UPDATE archive_previews SET request = ?, state = ?, source_content_revision = ?, target_content_revision = ?,
		draft = ?, summary = ?, warnings = ?, error = ?, finished_at = ?, plan_sha256 = ? WHERE preview_no = ?`, store.JSON(p.Request), string(p.State),
		store.OrNull(p.SourceRev), store.OrNull(p.TargetRev), archive.Column(&p.Draft), store.JSON(storedSummary{p.Summary, p.WarningCodes}),
		store.JSON(append([]string{}, p.Warnings...)), archive.Column(&p.Error), p.FinishedAt, p.PlanSHA256, p.No)
}

var sqlInsertFiles = store.NewInsert("archive_preview_files", "preview_no, file_index, path, action, method, logical_bytes, warning, kind, change", 1, "")

func insertFiles(tx *store.Tx, previewNo int64, files []PlannedFile) error {
	return store.ExecMany(tx, sqlInsertFiles, []any{previewNo}, files, func(args []any, f PlannedFile) []any {
		return append(args, int64(f.Index), f.Path, int32(f.Action), int32(f.Method), int64(f.Logical), f.Warning, int32(f.Kind), string(f.Change))
	}, nil)
}

func dropFiles(tx *store.Tx, previewNo int64) error {
	return tx.Do(`DELETE FROM archive_preview_files WHERE preview_no = ?`, previewNo)
}

// prunePreviews deletes up to limit finished previews that were made before the time and that no job or held refresh names.
func prunePreviews(tx *store.Tx, before time.Time, limit int) (int64, error) {
	res, err := tx.Exec(`DELETE FROM archive_previews WHERE preview_no IN (SELECT preview_no FROM archive_previews
		WHERE job_no IS NULL AND state <> 'running' AND created_at < ?
			AND preview_no NOT IN (SELECT preview_no FROM archive_held_refreshes) ORDER BY preview_no LIMIT ?)`, before, limit)
	return res.RowsAffected(), err
}
