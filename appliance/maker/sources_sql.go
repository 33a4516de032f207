package maker

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

// source is a plane's contribution: a query for its things of one kind that still act, at the time in now.at. Its columns:
//
//	id, name, detail
//	project_no  NULL for what belongs to the whole server
//	owner_no    the person whose permissions it has, or NULL
//	record      the target in the table makers that stands for it, or NULL
//	creator     the principal that its own row names; '' if none is needed, NULL if only makers can tell
//	created_at
type source struct {
	kind   Kind
	action Action
	query  string
}

// A policy's or a batch's job goes back to everybody who shaped that.
const (
	openJobs = `SELECT id, title, CASE WHEN ` + jobsql.Transfer + ` THEN 'transfer' WHEN ` + jobsql.Adopt + ` THEN 'adopt'
		WHEN ` + jobsql.Evict + ` THEN 'evict' ELSE '' END, NULL, NULL,
		unhex(request ->> '$.origin.batch', '-'), created_by, created_at FROM archive_jobs
			WHERE ` + jobsql.Open + ` AND NOT ` + jobsql.Cancelling + ` AND restore = 0 AND `
	inTrash = `(` + jobsql.Evict + ` AND committed)`
)

// Another scheduler's schedule is usually reported by an agent, and then nobody here has made it.
const scheduleColumns = `project_no, NULL, id, iif(scheduler = 'signalbox', NULL, ''), created_at FROM schedules s WHERE deleted_at IS NULL AND `

var sources = []source{
	// Keys change hands, so only their own rows say whose they are.
	{APIKey, Revoke, `SELECT id, name, role, project_no, person_no, NULL, created_by, created_at FROM api_keys, now
		WHERE revoked_at IS NULL AND coalesce(expires_at > now.at, 1)`},
	{RegistrationKey, Revoke, `SELECT id, iif(label = '', kind, label), '', NULL, person_no, NULL, created_by, created_at
		FROM registration_keys WHERE revoked_at IS NULL`},
	{Invitation, Revoke, `SELECT id, email, role, project_no, NULL, NULL, made_by, created_at FROM sign_in_links, now
		WHERE purpose = 'invitation' AND expires_at > now.at
		AND NOT EXISTS (SELECT 1 FROM api_keys k WHERE k.id = unhex(made_by, '-') AND (k.revoked_at IS NOT NULL OR k.expires_at <= now.at))`},

	// A user's own channel stops by itself when its maker is revoked.
	{Channel, Disable, `SELECT id, name, kind || ' to ' || target, project_no, NULL, id, iif(settings_by = '', NULL, ''), created_at
		FROM notification_channels WHERE is_enabled AND person_no IS NULL`},
	{NotificationRule, Disable, `SELECT id, name, trigger, project_no, NULL, id, NULL, created_at FROM notification_rules WHERE is_enabled`},

	{AutomationRule, Disable, `SELECT id, name, trigger, project_no, NULL, id, '', created_at FROM automation_rules
		WHERE is_enabled AND stopped_at IS NULL`},
	{Broker, Remove, `SELECT id, target, engine, project_no, NULL, id, '', created_at FROM brokers`},
	{Schedule, Disable, `SELECT id, name, task_name || ', ' || expression, ` + scheduleColumns + `is_enabled`},
	// A plain disable and the circuit breaker leave buffered runs, which disabling a setup withdraws.
	{Schedule, Disable, `SELECT id, name, task_name || ', disabled, with buffered runs', ` + scheduleColumns + `NOT is_enabled
		AND EXISTS (SELECT 1 FROM pending_fires b WHERE b.schedule_no = s.schedule_no)`},
	{BulkRetry, Cancel, `SELECT c.id, b.total || ' ' || b.engine || iif(b.total = 1, ' task', ' tasks'), iif(b.paused_at IS NULL, '', 'paused'),
		b.project_no, NULL, c.id, coalesce(c.issued_by, ''), b.created_at FROM bulk_retries b JOIN commands c USING (command_no) WHERE b.is_open = 1`},
	// The first condition lets SQLite use the index of open commands.
	{Command, Cancel, `SELECT id, action, coalesce(target_id, ''), project_no, NULL, NULL, issued_by, issued_at FROM commands c
		WHERE status IN ('pending', 'dispatched') AND status = 'pending' AND issued_by IS NOT NULL AND parent_no IS NULL
		AND NOT EXISTS (SELECT 1 FROM bulk_retries b WHERE b.command_no = c.command_no)`},

	{Policy, Disable, `SELECT b.id, p.name, iif(p.rule ->> 'give_up' IS NULL, 'copies', 'copies and evicts'), NULL, NULL, b.id, b.created_by,
		b.created_at FROM archive_policies p JOIN archive_batches b USING (batch_no) WHERE p.enabled`},
	{Batch, Cancel, `SELECT id, title, iif(paused, 'paused', ''), NULL, NULL, id, started_by, started_at FROM archive_batches
		WHERE state = 'started' AND operation <> 'policy'`},
	{Job, Cancel, openJobs + `NOT ` + inTrash},
	{Job, Restore, openJobs + inTrash},
	{Route, Remove, `SELECT id, name, '', NULL, NULL, id, NULL, created_at FROM archive_routes WHERE removed_at IS NULL`},

	{Worker, Revoke, `SELECT id, name, '', project_no, NULL, id, NULL, created_at FROM agents WHERE revoked_at IS NULL`},
	{Bridge, Disable, `SELECT id, name, kind, NULL, NULL, id, NULL, created_at FROM bridges WHERE is_enabled`},
	{RoomGrant, Revoke, `SELECT g.id, a.name, iif(g.project_no IS NULL, 'reads the archive', 'reads the project'), g.project_no, NULL, NULL,
		g.created_by, g.created_at FROM room_grants g JOIN room_agents a USING (room_agent_no)`},
	{RoomAgent, Rotate, `SELECT id, name, '', NULL, owner_no, id, NULL, created_at FROM room_agents`},
	{Person, Disable, `SELECT id, name, email, NULL, NULL, id, iif(kind = 'person', NULL, ''), created_at FROM people
		WHERE (disabled_at IS NULL OR suspension <> '') AND (kind = 'person' OR password_hash IS NOT NULL)`},
}

// active returns the source's things by name, each with the acts of all principals.
func (src source) active(tx store.Reader) (all []Setup, err error) {
	err = store.Each(tx, func(row *store.Row) error {
		var (
			it                 = Setup{Kind: src.kind, Action: src.action}
			project, owner     uuid.NullUUID
			creator, principal *string
			createdAt          time.Time
			act                Act
		)
		if err := row.Scan(&it.ID, &it.Name, &it.Detail, &project, &it.Project, &it.ProjectArchived, &owner, &creator, &createdAt,
			&principal, &act.Created, &act.At); err != nil {
			return err
		}
		if len(all) == 0 || all[len(all)-1].ID != it.ID {
			if it.OwnerID, it.unknown = owner.UUID, creator == nil; project.Valid {
				it.ProjectID = &project.UUID
			}
			if creator != nil && *creator != "" {
				it.acts = []Act{{Principal: *creator, Created: true, At: createdAt}}
			}
			all = append(all, it)
		}
		if last := &all[len(all)-1]; principal != nil {
			act.Principal = *principal
			last.acts, last.unknown = append(last.acts, act), last.unknown && !act.Created
		}
		return nil
	}, `WITH now (at) AS (SELECT ?), s (id, name, detail, project_no, owner_no, record, creator, created_at) AS (`+src.query+`)
		SELECT s.id, s.name, s.detail, p.id, coalesce(p.slug, ''), NOT coalesce(p.is_active, 1), u.id, s.creator, s.created_at,
			m.principal, coalesce(m.created, 0), m.acted_at
		FROM s LEFT JOIN projects p ON p.project_no = s.project_no LEFT JOIN people u ON u.person_no = s.owner_no
		LEFT JOIN makers m ON m.target_id = s.record ORDER BY s.name, s.id, m.audit_no`, tx.Now())
	return all, err
}

// selectFamily returns the subject and the keys that descend from it, revoked ones too. recorded is true when the creation of
// each is on record: then so is everything that they did afterwards.
func selectFamily(tx store.Reader, subject uuid.UUID, caller string) (family map[string]bool, recorded bool, err error) {
	family, recorded = map[string]bool{}, true
	callerID, _ := uuid.Parse(caller) // the admin socket is no key
	err = store.Each(tx, func(row *store.Row) error {
		var (
			id    uuid.UUID
			known bool
		)
		err := row.Scan(&id, &known)
		family[id.String()], recorded = true, recorded && known
		return err
	}, `WITH RECURSIVE keys (id, maker, owner) AS MATERIALIZED (
			SELECT k.id, unhex(k.created_by, '-'), u.id FROM api_keys k LEFT JOIN people u USING (person_no) WHERE k.id <> ?2
			UNION ALL SELECT k.id, unhex(k.created_by, '-'), u.id FROM registration_keys k JOIN people u USING (person_no)),
		family (id) AS (SELECT ?1 UNION SELECT k.id FROM keys k JOIN family f ON f.id IN (k.maker, k.owner))
		SELECT id, EXISTS (SELECT 1 FROM makers m WHERE m.target_id = family.id AND m.created) FROM family`, subject, callerID)
	return family, recorded, err
}

// selectPrincipal returns the kind and name of a user or a key, or else no kind and the id itself.
func selectPrincipal(tx store.Reader, id string) (kind, name string, err error) {
	err = tx.QueryRow(`SELECT 'user', name FROM people WHERE id = unhex(?1, '-')
		UNION ALL SELECT 'api_key', name FROM api_keys WHERE id = unhex(?1, '-')
		UNION ALL SELECT 'registration_key', label FROM registration_keys WHERE id = unhex(?1, '-')
		UNION ALL SELECT '', ?1 LIMIT 1`, id).Scan(&kind, &name)
	return kind, name, err
}

func isGuest(tx store.Reader, person uuid.UUID) (guest bool, err error) {
	return store.Scalar[bool](tx, `SELECT guest FROM people WHERE id = ?`, person)
}
