package api

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/transport/api/shape"
)

const (
	groupPolicies = "Archive policies"
	policiesBase  = "/archive/policies"
)

func policyRoutes() []route {
	read, write := archiveRead(groupPolicies), archiveWrite(groupPolicies)
	const one, planQuery = policiesBase + "/{id}", "`verdict` unmet, due, waiting or met; " + archivePage
	return []route{
		read(policiesBase, (*API).listPolicies, doc{answer: "200 array of Policy, oldest first: `{id, name, enabled, paused, revision, text, rule, daemons: {ID: NAME}, " +
			"unmet, unmet_why, unmet_since, created_by, created_at, updated_at}`. Its batch has the same id"}),
		write("POST", policiesBase, (*API).createPolicy, doc{body: "`name`; `rule: {source, select: {all, labels, categories, paths}, copies}` and in it optional `on` and `to`: " +
			"[{daemon, root?}], `give_up: {seeded_seconds?, ratio?, retention_seconds?, allow_library_links?}`, `refresh`, `keep_free_bytes`, `hours`, `every_seconds` (3600)",
			answer: "201 Policy, not enabled; 409 for a taken name"}),
		read(one, (*API).getArchivePolicy, doc{query: "The path takes a name, too", answer: "200 Policy"}),
		write("PUT", one, (*API).replacePolicy, doc{body: "`rule`, whole", answer: "200 Policy with the next revision, no longer enabled"}),
		write("DELETE", one, (*API).removePolicy, doc{answer: "204; copies stay, its evicts are cancelled, and those in the trash are held instead of purged"}),
		read(one+"/plan", planPolicy(false), doc{query: planQuery, answer: "200 `{policy, counts: {VERDICT: N}, work: [{operation, daemon, root, items, bytes}], notes, " +
			"items: [{content, name, bytes, copies, at, verdict, why, step: null | {operation, source, target, root, reason}, retry_at, called_off}], next_cursor}`, by what the daemons told last; " +
			"`called_off`: a person has cancelled its step, and `retry` allows it again"}),
		write("POST", one+"/dry-run", planPolicy(true), doc{query: planQuery, answer: "200 the plan, after the daemons were asked. Nothing is queued by it"}),
		write("POST", one+"/enable", (*API).enablePolicy, doc{body: "`revision` of the policy in the plan that was seen", answer: "200 Policy; 409 when it has another by now"}),
		write("POST", one+"/disable", policyVerb("disable", (*policy.Service).Disable), doc{answer: "200 Policy; its items leave the queue"}),
		write("POST", one+"/retry", policyVerb("retry", (*policy.Service).Retry), doc{answer: "200 Policy; failures and cancellations hold it back no longer"}),
		write("POST", one+"/forget", policyVerb("forget", (*policy.Service).Forget), doc{answer: "200 Policy; it no longer keeps given-up content of which no sound copy is listed"}),
	}
}

// span is an optional length of time of at most 100 years.
func (b *body) span(name string, low int64) *time.Duration {
	n := b.long(name, low)
	if n == nil {
		return nil
	}
	d := time.Duration(min(*n, 100*365*24*3600)) * time.Second
	return &d
}

func policyPlaces(b *body, name string) (list []policy.Place) {
	v := b.root.Get(name)
	if v.IsAbsent() {
		return nil
	}
	if v.Kind() != rawjson.Array || v.Len() > policy.MaxPlaces {
		b.bad(name, "must be a list of at most %d places", policy.MaxPlaces)
		return nil
	}
	for i, e := range v.Each() {
		if e.Kind() != rawjson.Object {
			b.bad(name, "must be a list of objects")
			return nil
		}
		in := &body{doc: b.doc, root: e, prefix: fmt.Sprintf("%s%s[%d].", b.prefix, name, i)}
		in.only("daemon", "root")
		in.required("daemon")
		list = append(list, policy.Place{Daemon: orNilID(in.id("daemon")), Root: optional.Value(in.text("root"))})
		b.take(in)
	}
	return list
}

func policyRule(outer *body) (r policy.Rule) {
	b := outer.within("rule", "source", "select", "copies", "on", "to", "give_up", "refresh", "keep_free_bytes", "hours", "every_seconds")
	if b == nil {
		if outer.root.Get("rule").IsAbsent() {
			outer.bad("rule", "is required")
		}
		return r
	}
	b.required("source")
	r = policy.Rule{Source: orNilID(b.id("source")), Selection: selection(b), Copies: optional.Value(b.int("copies")), On: policyPlaces(b, "on"),
		To: policyPlaces(b, "to"), Refresh: b.is("refresh"), KeepFree: uint64(optional.Value(b.long("keep_free_bytes", 1))),
		Hours: optional.Value(b.text("hours")), Every: optional.Value(b.span("every_seconds", 1))}
	if g := b.within("give_up", "seeded_seconds", "ratio", "retention_seconds", "allow_library_links"); g != nil {
		r.GiveUp = &policy.GiveUp{Seeded: optional.Value(g.span("seeded_seconds", 0)), Retention: g.span("retention_seconds", 0),
			AllowLibraryLinks: g.is("allow_library_links")}
		if v := g.root.Get("ratio"); !v.IsAbsent() {
			var ok bool
			if r.GiveUp.Ratio, ok = v.Float64(); !ok {
				g.bad("ratio", "must be a number")
			}
		}
		b.take(g)
	}
	outer.take(b)
	return r
}

func showPolicyRule(r *policy.Rule) shape.PolicyRule {
	places := func(p *policy.Place) shape.PolicyPlace {
		return shape.PolicyPlace{Daemon: p.Daemon.String(), Root: p.Root}
	}
	out := shape.PolicyRule{Source: r.Source.String(), Select: r.Selection, Copies: r.Copies, On: each(r.On, places), To: each(r.To, places), Refresh: r.Refresh,
		KeepFreeBytes: r.KeepFree, Hours: r.Hours, EverySeconds: int64(r.Every / time.Second)}
	if g := r.GiveUp; g != nil {
		out.GiveUp = &shape.PolicyGiveUp{SeededSeconds: int64(g.Seeded / time.Second), Ratio: g.Ratio, AllowLibraryLinks: g.AllowLibraryLinks}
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
		UpdatedAt: shape.Time(v.UpdatedAt), CreatedBy: v.CreatedBy}
	for id, name := range v.Names {
		out.Daemons[id.String()] = name
	}
	return out
}

func replyPolicy(w http.ResponseWriter, c *call, status int, s *Archive, ref string) error {
	v, err := s.Policies.Show(c.Context(), ref)
	if err != nil {
		return err
	}
	return reply(w, c, status, showArchivePolicy(&v))
}

func (a *API) listPolicies(w http.ResponseWriter, c *call) error {
	s, err := a.archive()
	if err != nil {
		return err
	}
	list, err := s.Policies.List(c.Context())
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, each(list, showArchivePolicy))
}

func (a *API) getArchivePolicy(w http.ResponseWriter, c *call) error {
	s, err := a.archive()
	if err != nil {
		return err
	}
	return replyPolicy(w, c, http.StatusOK, s, c.PathValue("id"))
}

func (a *API) auditedPolicy(c *call, verb string, meta map[string]any) context.Context {
	return a.audited(c, "archive.policy."+verb, "archive_policy", meta)
}

func (a *API) createPolicy(w http.ResponseWriter, c *call) error {
	var (
		name string
		rule policy.Rule
	)
	s, err := a.readBodyOf(c, func(b *body) { b.only("name", "rule"); name, rule = b.required("name"), policyRule(b) })
	if err != nil {
		return err
	}
	if err := s.Policies.Create(a.auditedPolicy(c, "create", map[string]any{"name": name, "rule": showPolicyRule(&rule)}), name, rule, c.who.ID); err != nil {
		return err
	}
	return replyPolicy(w, c, http.StatusCreated, s, name)
}

func (a *API) replacePolicy(w http.ResponseWriter, c *call) error {
	var rule policy.Rule
	s, err := a.readBodyOf(c, func(b *body) { b.only("rule"); rule = policyRule(b) })
	if err != nil {
		return err
	}
	if err := s.Policies.Replace(a.auditedPolicy(c, "update", map[string]any{"rule": showPolicyRule(&rule)}), c.PathValue("id"), rule); err != nil {
		return err
	}
	return replyPolicy(w, c, http.StatusOK, s, c.PathValue("id"))
}

func (a *API) enablePolicy(w http.ResponseWriter, c *call) error {
	var revision int64
	s, err := a.readBodyOf(c, func(b *body) {
		b.only("revision")
		if revision = optional.Value(b.long("revision", 1)); b.root.Get("revision").IsAbsent() {
			b.bad("revision", "is required: that of the dry run")
		}
	})
	if err != nil {
		return err
	}
	if err := s.Policies.Enable(a.auditedPolicy(c, "enable", map[string]any{"revision": revision}), c.PathValue("id"), revision, c.who.ID); err != nil {
		return err
	}
	return replyPolicy(w, c, http.StatusOK, s, c.PathValue("id"))
}

func policyVerb(verb string, do func(*policy.Service, context.Context, string) error) handler {
	return func(a *API, w http.ResponseWriter, c *call) error {
		s, err := a.readBodyOf(c, noFields)
		if err != nil {
			return err
		}
		if err := do(s.Policies, a.auditedPolicy(c, verb, nil), c.PathValue("id")); err != nil {
			return err
		}
		return replyPolicy(w, c, http.StatusOK, s, c.PathValue("id"))
	}
}

func (a *API) removePolicy(w http.ResponseWriter, c *call) error {
	s, err := a.archive()
	if err != nil {
		return err
	}
	if err := s.Policies.Remove(a.auditedPolicy(c, "remove", nil), c.PathValue("id")); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func planPolicy(fresh bool) handler {
	return func(a *API, w http.ResponseWriter, c *call) error {
		q := c.query()
		verdict := policy.Verdict(q.oneOf("verdict", each(policy.Verdicts, func(v *policy.Verdict) string { return string(*v) })...))
		from, limit := q.count("cursor", 0, 0), a.pageLimit(q)
		if err := q.err(); err != nil {
			return err
		}
		s, err := a.archive()
		if err != nil {
			return err
		}
		v, plan, err := s.Policies.Plan(c.Context(), c.PathValue("id"), fresh)
		if err != nil {
			return err
		}
		out := sumPlan(&v, plan)
		list := slices.DeleteFunc(plan.Decisions, func(d policy.Decision) bool { return verdict != "" && d.Verdict != verdict })
		if list = list[min(from, int64(len(list))):]; len(list) > limit {
			list, out.NextCursor = list[:limit], optional.Of(strconv.FormatInt(from+int64(limit), 10))
		}
		out.Items = each(list, showDecision)
		return reply(w, c, http.StatusOK, out)
	}
}

func sumPlan(v *policy.View, plan policy.Plan) shape.PolicyPlan {
	out := shape.PolicyPlan{Policy: showArchivePolicy(v), Counts: map[string]int{}, Work: []shape.PolicyWork{}, Notes: plan.Notes}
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
		out.Work[i].Bytes += d.Bytes
	}
	return out
}

func showDecision(d *policy.Decision) shape.PolicyDecision {
	out := shape.PolicyDecision{Content: d.Key, Name: d.Name, Bytes: d.Bytes, Copies: d.Copies, At: texts(d.At), Verdict: string(d.Verdict), Why: d.Why,
		RetryAt: instant(d.RetryAt), CalledOff: d.CalledOff}
	if s := d.Step; s != nil {
		out.Step = &shape.PolicyStep{Operation: operationWord(&s.Request), Source: *showMachine(s.Source), Target: *showMachine(s.Target), Root: optional.Of(s.Root),
			Reason: s.Request.Origin.Reason}
	}
	return out
}
