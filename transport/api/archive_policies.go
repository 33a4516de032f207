package api

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

const policiesBase = "/archive/policies"

func policyRoutes() []route {
	return archiveSection("Archive policies").of(
		route{at: "GET /archive/policies", id: "listArchivePolicies", op: noInput[[]shape.ArchivePolicy]((*API).listPolicies),
			about: "List policies, oldest first."},
		route{at: "POST /archive/policies", id: "createArchivePolicy",
			op: withBody[deferred[shape.NewArchivePolicy], shape.ArchivePolicy]((*API).createPolicy), status: 201, bodyOptional: true,
			about: "Create a policy. It starts disabled. 409 if the name is taken."},
		route{at: "GET /archive/policies/{id}", id: "getArchivePolicy", op: noInput[shape.ArchivePolicy]((*API).getArchivePolicy),
			about: "Get a policy by id or name."},
		route{at: "PUT /archive/policies/{id}", id: "replaceArchivePolicy",
			op: withBody[deferred[shape.ArchivePolicyChange], shape.ArchivePolicy]((*API).replacePolicy), bodyOptional: true,
			about: "Replace the rule of a policy and increment its revision. An enabled policy stays enabled. 409 if it could then evict " +
				"or expire more, unless confirm is set."},
		route{at: "DELETE /archive/policies/{id}", id: "removeArchivePolicy", op: noInput[none]((*API).removePolicy),
			about: "Remove a policy. Copies stay. Its evictions are cancelled, or held if their content is already in the trash."},
		route{at: "GET /archive/policies/{id}/plan", id: "getArchivePolicyPlan",
			op:    withQuery[shape.PolicyPlanQuery, shape.PolicyPlan](planPolicy(false)),
			about: "Get the plan of a policy, based on the daemons' last reports."},
		route{at: "POST /archive/policies/{id}/dry-run", id: "dryRunArchivePolicy",
			op:    withQuery[shape.PolicyPlanQuery, shape.PolicyPlan](planPolicy(true)),
			about: "Rescan the daemons, run the backups of an enabled policy, and get its plan. Nothing is queued."},
		route{at: "POST /archive/policies/{id}/preview", id: "previewArchivePolicyChange",
			op: withBody[deferred[shape.ArchivePolicyChange], shape.PolicyPlan]((*API).previewPolicy), bodyOptional: true,
			about: "Rescan the daemons and get the first page of the plan that a policy would have with another rule. Nothing is saved."},
		route{at: "POST /archive/policies/{id}/routes", id: "createArchivePolicyRoutes",
			op: withBody[shape.NoFields, shape.PolicyRoutes]((*API).createPolicyRoutes), bodyOptional: true,
			about: "Create the routes that a policy lacks. Waits up to 30 seconds for their probes. Existing routes are left as they are."},
		route{at: "POST /archive/policies/{id}/enable", id: "enableArchivePolicy",
			op: withBody[deferred[shape.PolicyRevision], shape.ArchivePolicy]((*API).enablePolicy), bodyOptional: true,
			about: "Enable a policy. 409 if its revision has changed."},
		route{at: "POST /archive/policies/{id}/disable", id: "disableArchivePolicy",
			op: withBody[shape.PolicyDisabling, shape.ArchivePolicy]((*API).disablePolicy), bodyOptional: true,
			about: "Disable a policy. Its items leave the queue."},
		route{at: "POST /archive/policies/{id}/retry", id: "retryArchivePolicy",
			op: withBody[shape.NoFields, shape.ArchivePolicy](policyVerb("retry", (*policy.Service).Retry)), bodyOptional: true,
			about: "Retry the failed and cancelled steps of a policy."},
		route{at: "POST /archive/policies/{id}/approve", id: "approveHeldRefreshes",
			op:    withBody[shape.RefreshApproval, shape.ArchivePolicy]((*API).approveRefreshes),
			about: "Approve large changes, at all destinations of their backups. 409 if one no longer waits."},
		route{at: "POST /archive/policies/{id}/forget", id: "forgetLostContent",
			op: withBody[shape.NoFields, shape.ArchivePolicy](policyVerb("forget", (*policy.Service).Forget)), bodyOptional: true,
			about: "Stop tracking evicted content that has no intact copy left, and blocked content that the source has dropped. " +
				"End the alerts about what its backups have lost."},
	)
}

// policyRule converts a rule. The error covers the whole request.
func policyRule(in shape.PolicyRule, checks *checks) (policy.Rule, error) {
	// The cap prevents an overflow; the service refuses far smaller values.
	duration := func(seconds int64) time.Duration { return time.Duration(min(seconds, 100*365*24*3600)) * time.Second }
	place := func(p *shape.PolicyPlace) policy.Place { return policy.Place{Daemon: p.Daemon.ID(), Root: p.Root} }
	r := policy.Rule{Source: in.Source.ID(), Selection: selection(shape.BatchSelection(in.Select), "rule.select", checks),
		Copies: in.Copies, On: each(in.On, place), To: each(in.To, place), Refresh: in.Refresh, KeepFree: uint64(in.KeepFreeBytes),
		LeaveStopped: in.LeaveStopped, Hours: in.Hours, Every: duration(in.EverySeconds), RefreshLimit: in.RefreshLimitPercent}
	r.KeepVersions, r.KeepDeleted = duration(in.KeepVersionsSeconds), duration(in.KeepDeletedSeconds)
	r.Thinning = policy.Thinning(in.Thinning)
	r.MaxAway = duration(in.MaxAwaySeconds)
	if in.Ignore != nil {
		r.Ignore = texts(*in.Ignore)
	}
	if g := in.GiveUp; g != nil {
		r.GiveUp = &policy.GiveUp{Seeded: duration(g.SeededSeconds), Ratio: g.Ratio, AllowLibraryLinks: g.AllowLibraryLinks,
			AllowAttributeLoss: g.AllowAttributeLoss}
		if g.RetentionSeconds != nil {
			r.GiveUp.Retention = new(duration(*g.RetentionSeconds))
		}
	}
	shortenRuleFields(checks)
	return r, checks.err()
}

func showPolicyRule(r *policy.Rule) shape.PolicyRule {
	places := func(p *policy.Place) shape.PolicyPlace {
		return shape.PolicyPlace{Daemon: shape.UUID(p.Daemon.String()), Root: p.Root}
	}
	out := shape.PolicyRule{Source: shape.UUID(r.Source.String()), Copies: r.Copies, On: each(r.On, places), To: each(r.To, places),
		Refresh: r.Refresh, LeaveStopped: r.LeaveStopped, KeepFreeBytes: int64(r.KeepFree), Hours: r.Hours, EverySeconds: int64(r.Every / time.Second)}
	out.RefreshLimitPercent = r.RefreshLimit
	out.KeepVersionsSeconds, out.KeepDeletedSeconds = int64(r.KeepVersions/time.Second), int64(r.KeepDeleted/time.Second)
	if r.Refresh {
		out.Thinning = string(cmp.Or(r.Thinning, policy.ThinNone))
	}
	out.MaxAwaySeconds = int64(r.MaxAway / time.Second)
	if len(r.Ignore) > 0 {
		out.Ignore = &r.Ignore
	}
	s := r.Selection
	out.Select.ResourceFilter = shape.ResourceFilter{All: s.All, Labels: s.Labels, Categories: s.Categories, Paths: s.Paths, Trackers: s.Trackers,
		Exclude: s.Exclude}
	if g := r.GiveUp; g != nil {
		out.GiveUp = &shape.PolicyGiveUp{SeededSeconds: int64(g.Seeded / time.Second), Ratio: g.Ratio, AllowLibraryLinks: g.AllowLibraryLinks,
			AllowAttributeLoss: g.AllowAttributeLoss}
		if g.Retention != nil {
			n := int64(*g.Retention / time.Second)
			out.GiveUp.RetentionSeconds = &n
		}
	}
	return out
}

func showArchivePolicy(v *policy.View) shape.ArchivePolicy {
	out := shape.ArchivePolicy{ID: v.ID.String(), Name: v.Name, Enabled: v.Enabled, Paused: v.Paused, Revision: v.Revision, Text: v.Text, Rule: showPolicyRule(&v.Rule),
		Daemons: map[string]string{}, Unmet: v.Unmet, UnmetWhy: optional.Of(v.UnmetWhy), UnmetSince: instant(v.UnmetSince), CreatedAt: shape.Time(v.CreatedAt),
		UpdatedAt: shape.Time(v.UpdatedAt), CreatedBy: v.CreatedBy, InterruptedAt: instant(v.InterruptedAt)}
	for id, name := range v.Names {
		out.Daemons[id.String()] = name
	}
	return out
}

func (a *API) readArchivePolicy(c *call, ref string) (out shape.ArchivePolicy, err error) {
	v, err := a.Archive.Policies.Show(c.Context(), ref)
	if err != nil {
		return out, err
	}
	return showArchivePolicy(&v), nil
}

func (a *API) listPolicies(c *call) ([]shape.ArchivePolicy, error) {
	list, err := a.Archive.Policies.List(c.Context())
	return each(list, showArchivePolicy), err
}

func (a *API) getArchivePolicy(c *call) (shape.ArchivePolicy, error) {
	return a.readArchivePolicy(c, c.PathValue("id"))
}

// changedPolicy returns the policy of the path, unless changing it failed.
func (a *API) changedPolicy(c *call, err error) (shape.ArchivePolicy, error) {
	if err != nil {
		return shape.ArchivePolicy{}, err
	}
	return a.getArchivePolicy(c)
}

func (a *API) auditedPolicy(c *call, verb string, meta map[string]any) context.Context {
	return a.audited(c, "archive.policy."+verb, "archive_policy", meta)
}

// ruleForAudit replaces the selection by its digest if the rule would not fit into an audit entry.
func ruleForAudit(r *policy.Rule) any {
	rule := showPolicyRule(r)
	if text, _ := json.Marshal(rule); len(text) <= audit.MaxMetadata-1024 { // leaves room for the name
		return rule
	}
	selected, _ := json.Marshal(rule.Select)
	if rule.Ignore != nil {
		selected, _ = json.Marshal([]any{rule.Select, rule.Ignore})
	}
	rule.Select, rule.Ignore = shape.PolicySelection{}, nil
	return struct {
		shape.PolicyRule
		SelectSHA256 string `json:"select_sha256"`
	}{rule, fmt.Sprintf("%x", sha256.Sum256(selected))}
}

func (a *API) createPolicy(c *call, body deferred[shape.NewArchivePolicy]) (out shape.ArchivePolicy, err error) {
	in, checks := body.decode()
	rule, err := policyRule(in.Rule, checks)
	if err != nil {
		return out, err
	}
	ctx := a.auditedPolicy(c, "create", map[string]any{"name": in.Name, "rule": ruleForAudit(&rule)})
	if err := a.Archive.Policies.Create(ctx, in.Name, rule, c.who.ID); err != nil {
		return out, err
	}
	return a.readArchivePolicy(c, in.Name)
}

func (a *API) replacePolicy(c *call, body deferred[shape.ArchivePolicyChange]) (out shape.ArchivePolicy, err error) {
	in, checks := body.decode()
	rule, err := policyRule(in.Rule, checks)
	if err != nil {
		return out, err
	}
	ctx := a.auditedPolicy(c, "update", map[string]any{"rule": ruleForAudit(&rule)})
	return a.changedPolicy(c, a.Archive.Policies.Replace(ctx, c.PathValue("id"), rule, in.Confirm, c.who.ID))
}

func (a *API) previewPolicy(c *call, body deferred[shape.ArchivePolicyChange]) (out shape.PolicyPlan, err error) {
	in, checks := body.decode()
	rule, err := policyRule(in.Rule, checks)
	if err != nil {
		return out, err
	}
	v, plan, err := a.Archive.Policies.Preview(c.Context(), c.PathValue("id"), rule)
	if err != nil {
		return out, err
	}
	out = sumPlan(&v, plan)
	out.Items = each(plan.Decisions[:min(len(plan.Decisions), a.pageLimit(0))], showDecision)
	return out, nil
}

func (a *API) enablePolicy(c *call, body deferred[shape.PolicyRevision]) (out shape.ArchivePolicy, err error) {
	in, checks := body.decode()
	if in.Revision == 0 && !hasProblemAt(checks, "revision") {
		checks.Bad("revision", "is required: that of the dry run")
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	ctx := a.auditedPolicy(c, "enable", map[string]any{"revision": in.Revision})
	return a.changedPolicy(c, a.Archive.Policies.Enable(ctx, c.PathValue("id"), in.Revision, c.who.ID))
}

func (a *API) approveRefreshes(c *call, in shape.RefreshApproval) (out shape.ArchivePolicy, err error) {
	const audited = 50 // more ids would not fit into an audit entry
	ctx := a.auditedPolicy(c, "approve", map[string]any{"count": len(in.Previews), "previews": in.Previews[:min(len(in.Previews), audited)]})
	return a.changedPolicy(c, a.Archive.Policies.Approve(ctx, c.PathValue("id"), shape.IDs(in.Previews)))
}

type policyAction func(s *policy.Service, ctx context.Context, ref string) error

func policyVerb(verb string, do policyAction) func(*API, *call, shape.NoFields) (shape.ArchivePolicy, error) {
	return func(a *API, c *call, _ shape.NoFields) (out shape.ArchivePolicy, err error) {
		return a.changedPolicy(c, do(a.Archive.Policies, a.auditedPolicy(c, verb, nil), c.PathValue("id")))
	}
}

func (a *API) disablePolicy(c *call, in shape.PolicyDisabling) (shape.ArchivePolicy, error) {
	if in.Recovering {
		return policyVerb("disable", (*policy.Service).Interrupt)(a, c, shape.NoFields{})
	}
	return policyVerb("disable", (*policy.Service).Disable)(a, c, shape.NoFields{})
}

func (a *API) removePolicy(c *call) (none, error) {
	return none{}, a.Archive.Policies.Remove(a.auditedPolicy(c, "remove", nil), c.PathValue("id"))
}

func planPolicy(fresh bool) func(*API, *call, shape.PolicyPlanQuery) (shape.PolicyPlan, error) {
	return func(a *API, c *call, q shape.PolicyPlanQuery) (out shape.PolicyPlan, err error) {
		v, plan, err := a.Archive.Policies.Plan(c.Context(), c.PathValue("id"), fresh)
		if err != nil {
			return out, err
		}
		out = sumPlan(&v, plan)
		verdict, from, limit := policy.Verdict(q.Verdict), q.Cursor.Or(0), a.pageLimit(q.Limit)
		list := slices.DeleteFunc(plan.Decisions, func(d policy.Decision) bool { return verdict != "" && d.Verdict != verdict })
		if list = list[min(from, int64(len(list))):]; len(list) > limit {
			list, out.NextCursor = list[:limit], optional.Of(strconv.FormatInt(from+int64(limit), 10))
		}
		out.Items = each(list, showDecision)
		return out, nil
	}
}

func sumPlan(v *policy.View, plan policy.Plan) shape.PolicyPlan {
	out := shape.PolicyPlan{Policy: showArchivePolicy(v), Counts: map[string]int{}, Work: []shape.PolicyWork{}, Notes: plan.Notes.Texts(),
		MarkedNotes: plan.Notes, Problems: plan.Problems}
	for _, verdict := range policy.Verdicts {
		out.Counts[string(verdict)] = 0
	}
	for _, d := range plan.Decisions {
		if out.Counts[string(d.Verdict)]++; d.Step == nil {
			continue
		}
		work := shape.PolicyWork{Operation: operationWord(&d.Step.Request), Daemon: d.Step.Target.Name, Root: optional.Of(d.Step.Root)}
		if work.Operation == "evict" {
			work.Daemon = d.Step.Source.Name
		}
		i := slices.IndexFunc(out.Work, func(w shape.PolicyWork) bool {
			return w.Operation == work.Operation && w.Daemon == work.Daemon && optional.Value(w.Root) == d.Step.Root
		})
		if i < 0 {
			i, out.Work = len(out.Work), append(out.Work, work)
		}
		out.Work[i].Items++
		if d.Step.Request.AddOnly {
			out.Work[i].Bytes += d.Step.Bytes
		} else {
			out.Work[i].Bytes += d.Bytes - d.Step.Shared
		}
	}
	return out
}

func showDecision(d *policy.Decision) shape.PolicyDecision {
	out := shape.PolicyDecision{Content: d.Key, Name: d.Name, Bytes: d.Bytes, Copies: d.Copies, At: texts(d.At), Verdict: string(d.Verdict),
		Why:       d.Why,
		Qualifier: d.Qualifier, RetryAt: instant(d.RetryAt), CalledOff: d.CalledOff, Dropped: d.Dropped, Lost: d.Lost}
	if h := d.Held; h != nil {
		out.Held = []shape.HeldRefresh{{PreviewID: h.ID.String(), Target: h.Target, Why: d.Why, Since: shape.Time(h.Since), Root: h.Root,
			Path: d.Name, DaemonID: h.Holder.String(), Steps: each(h.Steps, func(s *backups.Step) shape.ChangeStep {
				return shape.ChangeStep{Before: shape.Time(s.After), After: shape.Time(s.At), Lost: s.Lost, Of: s.Of}
			})}}
	}
	if s := d.Step; s != nil {
		out.Step = &shape.PolicyStep{Operation: operationWord(&s.Request), Source: *showMachine(s.Source), Target: *showMachine(s.Target), Root: optional.Of(s.Root),
			Reason: s.Request.Origin.Reason}
	}
	return out
}
