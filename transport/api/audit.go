package api

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func auditRoutes() []route {
	const q = "`action_prefix` ≤80, `outcome` ≤20, `user_id`, `since`, " + pageQuery + "; for an export `format` csv or " +
		"json and `fields`"
	return []route{
		{method: "GET", path: "/projects/{slug}/audit", resource: "audit", role: access.Auditor, handle: (*API).listAudit,
			doc: doc{group: groupAudit, query: q, answer: "200 list of AuditRow of this project, or all rows without pages"}},
		{method: "GET", path: "/audit", where: everywhere, resource: "audit", role: access.Auditor, handle: (*API).listAudit,
			doc: doc{group: groupAudit, query: q, answer: "the same of every project and of none"}},
		{method: "POST", path: "/audit/verify", where: everywhere, resource: "audit", role: access.Auditor,
			handle: (*API).verifyAudit,
			doc: doc{group: groupAudit, answer: "200 `{ok, checked, first_seq, last_seq, broken: null | {seq, reason}}`; " +
				"changes nothing, so the scope is `audit:read`"}},
	}
}

func showAudit(r *audit.Record) shape.AuditEntry {
	out := shape.AuditEntry{ID: r.ID().String(), UserID: r.UserID, Action: r.Action, TargetType: r.TargetType,
		TargetID: r.TargetID, Result: r.Result, Outcome: r.Outcome, EventID: r.EventID.String(),
		Metadata: raw(r.Metadata), SourceIP: r.SourceIP, UserAgent: r.UserAgent, OccurredAt: shape.Time(r.At)}
	if r.ProjectID != nil {
		id := r.ProjectID.String()
		out.ProjectID = &id
	}
	return out
}

// Bounds of the audit filter (agents H.7).
const (
	maxActionPrefix = 80
	maxOutcomeLen   = 20
	maxUserLen      = 64
)

// listAudit serves one project's rows, or on the global route all of them and those without a project.
func (a *API) listAudit(w http.ResponseWriter, c *call) error {
	q := c.query()
	f := audit.Filter{ProjectNo: c.project.No, ActionPrefix: q.text("action_prefix", maxActionPrefix),
		Outcome: q.text("outcome", maxOutcomeLen), UserID: q.text("user_id", maxUserLen), Since: q.time("since")}
	page, form := a.page(q), exportForm(q, auditColumns)
	if err := q.err(); err != nil {
		return err
	}
	var names map[string]*string // of the rows read last
	rows := lister[audit.Record, shape.AuditEntry]{
		read: func(p agent.Page) ([]audit.Record, error) {
			before, _ := audit.NoOf(p.After.ID) // an id that is not of a row is the first page
			if p.Inclusive && before > 0 {
				before++
			}
			records, err := a.Audit.List(c.Context(), f, before, p.Limit)
			if err == nil {
				names, err = a.Access.Names(c.Context(), each(records, func(r *audit.Record) string { return optional.Value(r.UserID) })...)
			}
			return records, err
		},
		show: func(r *audit.Record) shape.AuditEntry {
			out := showAudit(r)
			out.UserName = names[optional.Value(r.UserID)]
			return out
		},
		fixed: true,
		place: func(r *audit.Record) agent.Cursor { return agent.Cursor{At: r.At, ID: r.ID()} },
	}
	if form != nil {
		return a.export(w, c, "audit", form, rows.pages())
	}
	return serveList(a, w, c, page, rows)
}

// errVerifying answers while another verification reads the log.
var errVerifying = &fault.Error{Code: fault.Unavailable, Msg: "the audit log is being verified already",
	Retry: 5 * time.Second}

func (a *API) verifyAudit(w http.ResponseWriter, c *call) error {
	if !a.verify.TryLock() {
		return errVerifying
	}
	defer a.verify.Unlock()
	rep, err := a.Audit.Verify(c.Context())
	if err != nil {
		return err
	}
	out := shape.AuditVerdict{OK: rep.OK(), Checked: rep.Checked}
	if rep.FirstNo != 0 {
		out.FirstSeq, out.LastSeq = &rep.FirstNo, &rep.LastNo
	}
	if rep.Broken != nil {
		out.Broken = &shape.AuditBreak{Seq: rep.Broken.No, Reason: string(rep.Broken.Reason)}
	}
	return reply(w, c, http.StatusOK, out)
}

// auditEntry is the row of something that the caller did.
func (c *call) auditEntry(action, targetType, target string, metadata map[string]any) (e audit.Entry, err error) {
	e = audit.Entry{UserID: &c.who.ID, Action: action, TargetType: targetType, TargetID: &target, Result: audit.Success,
		Outcome: audit.Allow, SourceIP: optional.Of(c.who.SourceIP), UserAgent: optional.Of(c.who.UserAgent)}
	if metadata != nil {
		e.Metadata, err = json.Marshal(metadata)
	}
	return e, err
}

// audited is the context for an act whose service calls audit.RecordAct.
func (a *API) audited(c *call, action, targetType string, metadata map[string]any) context.Context {
	return a.opts.Acts.WithAct(c.Context(), func(id string) (audit.Entry, error) {
		return c.auditEntry(action, targetType, id, metadata)
	})
}

// recordAct writes the audit row of an act that is no transaction. The act is done: a row that cannot be written is
// trouble for the log and not the answer.
func (a *API) recordAct(c *call, action, targetType, target string, metadata map[string]any) {
	e, err := c.auditEntry(action, targetType, target, metadata)
	if err == nil {
		err = a.Audit.Append(context.WithoutCancel(c.Context()), e)
	}
	if err != nil {
		a.logTrouble(c.Request, err, "audit row of "+action+" not written")
	}
}
