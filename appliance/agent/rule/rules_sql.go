package rule

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

const (
	sqlRules = `SELECT r.rule_no, r.id, r.definition, r.made_by, r.strikes, r.stopped_at, r.stopped_why, r.created_at, r.updated_at,
p.project_no, p.id, p.slug, p.timezone, p.is_active
FROM automation_rules r JOIN projects p ON p.project_no = r.project_no WHERE `
	sqlInForce = `r.is_enabled AND r.stopped_at IS NULL`
)

func scanRule(row *store.Row) (r Rule, err error) {
	var definition string
	p := &r.project
	if err := row.Scan(&r.No, &r.ID, &definition, &r.MadeBy, &r.Strikes, &r.StoppedAt, &r.StoppedWhy, &r.CreatedAt, &r.UpdatedAt,
		&p.No, &p.ID, &p.Slug, &p.Timezone, &p.IsActive); err != nil {
		return r, err
	}
	err = store.FromJSON(definition, &r.Definition)
	return r, err
}

func rulesOf(tx store.Reader, projectNo int64) ([]Rule, error) {
	return store.All(tx, scanRule, sqlRules+`r.project_no = ? ORDER BY r.name`, projectNo)
}

// rulesInForce lists the rules that watch for a trigger, the oldest first.
func rulesInForce(tx store.Reader, projectNo int64, trigger string) ([]Rule, error) {
	return store.All(tx, scanRule, sqlRules+`r.project_no = ? AND r.trigger = ? AND p.is_active AND `+sqlInForce+` ORDER BY r.rule_no`,
		projectNo, trigger)
}

// StoppedRules lists the rules that are turned on, and that their circuit breaker has stopped.
func StoppedRules(tx store.Reader, projectNo int64) ([]Rule, error) {
	return store.All(tx, scanRule, sqlRules+`r.project_no = ? AND r.is_enabled AND r.stopped_at IS NOT NULL`, projectNo)
}

func ruleByNo(tx store.Reader, no int64) (Rule, error) {
	return scanRule(tx.QueryRow(sqlRules+`r.rule_no = ?`, no))
}

func ruleByID(tx store.Reader, projectNo int64, id uuid.UUID) (Rule, error) {
	r, err := scanRule(tx.QueryRow(sqlRules+`r.id = ? AND r.project_no = ?`, id, projectNo))
	if fault.Is(err, fault.NotFound) {
		err = fault.New(fault.NotFound, "automation rule not found")
	}
	return r, err
}

func selectWatched(tx store.Reader) (map[watched]bool, error) {
	all := map[watched]bool{}
	return all, store.Each(tx, func(row *store.Row) error {
		var w watched
		err := row.Scan(&w.projectNo, &w.trigger)
		all[w] = true
		return err
	}, `SELECT r.project_no, r.trigger FROM automation_rules r WHERE `+sqlInForce)
}

func insertRule(tx *store.Tx, r *Rule) error {
	res, err := tx.Exec(`INSERT INTO automation_rules (id, project_no, name, trigger, definition, is_enabled, made_by, strikes, stopped_why,
created_at, updated_at) VALUES (?, ?, ?, ?, ?, ?, ?, 0, '', ?, ?)`, r.ID, r.project.No, r.Name, r.Trigger, store.JSON(r.Definition),
		r.IsEnabled, r.MadeBy, r.CreatedAt, r.UpdatedAt)
	r.No = res.LastInsertID()
	return err
}

func updateRule(tx *store.Tx, r *Rule) error {
	return tx.Do(`UPDATE automation_rules SET name = ?, trigger = ?, definition = ?, is_enabled = ?, made_by = ?, strikes = ?,
stopped_at = ?, stopped_why = ?, updated_at = ? WHERE rule_no = ?`, r.Name, r.Trigger, store.JSON(r.Definition), r.IsEnabled,
		r.MadeBy, r.Strikes, r.StoppedAt, r.StoppedWhy, r.UpdatedAt, r.No)
}

func deleteRule(tx *store.Tx, no int64) error {
	return tx.Do(`DELETE FROM automation_rules WHERE rule_no = ?`, no)
}

const sqlOneWatch = ` FROM automation_watches WHERE rule_no = ? AND engine = ? AND subject = ?`

// selectWatch returns zero when there is none.
func selectWatch(tx store.Reader, ruleNo int64, engine, subject string) (w observation, err error) {
	err = tx.QueryRow(`SELECT since, last_at, measure, next_at`+sqlOneWatch, ruleNo, engine, subject).Scan(&w.since, &w.lastAt, &w.measure, &w.nextAt)
	return w, store.NoRowIsZero(err)
}

func putWatch(tx *store.Tx, ruleNo int64, engine, subject string, w observation) error {
	return tx.Do(`REPLACE INTO automation_watches (rule_no, engine, subject, since, last_at, measure, next_at) VALUES (?, ?, ?, ?, ?, ?, ?)`,
		ruleNo, engine, subject, w.since, w.lastAt, w.measure, w.nextAt)
}

func deleteWatch(tx *store.Tx, ruleNo int64, engine, subject string) error {
	return tx.Do(`DELETE`+sqlOneWatch, ruleNo, engine, subject)
}

func deleteWatches(tx *store.Tx, ruleNo int64) error {
	return tx.Do(`DELETE FROM automation_watches WHERE rule_no = ?`, ruleNo)
}

type offlineAgent struct {
	id    uuid.UUID
	name  string
	since time.Time
}

// offlineAgents lists those for whose present absence the rule has not fired.
func offlineAgents(tx store.Reader, projectNo, ruleNo int64) ([]offlineAgent, error) {
	return store.All(tx, func(row *store.Row) (a offlineAgent, err error) {
		err = row.Scan(&a.id, &a.name, &a.since)
		return a, err
	}, `SELECT a.id, a.name, a.offline_since FROM agents a WHERE a.project_no = ? AND a.revoked_at IS NULL AND a.state = 'offline'
AND NOT EXISTS (SELECT 1 FROM automation_watches w WHERE w.rule_no = ? AND w.since = a.offline_since AND unhex(w.subject, '-') = a.id)`,
		projectNo, ruleNo)
}

type queue struct {
	engine, name string
	measured     bool // its depth was ever reported
}

func queuesOf(tx store.Reader, projectNo int64) ([]queue, error) {
	return store.All(tx, func(row *store.Row) (q queue, err error) {
		err = row.Scan(&q.engine, &q.name, &q.measured)
		return q, err
	}, `SELECT engine, name, pending_count IS NOT NULL FROM queues WHERE project_no = ? ORDER BY name`, projectNo)
}
