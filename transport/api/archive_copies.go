package api

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/job"
	ways "signalbox/appliance/archive/control/route"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

const groupCopies = "Copies"

func copyRoutes() []route {
	read, write := archiveRead(groupCopies), archiveWrite(groupCopies)
	const maxAge = "`max_age_seconds` of a reading that counts (`archive.scrub_days`)"
	return []route{
		read("/copies", (*API).listCopies, doc{query: "`text`: part of the name, or beginning of the key; `daemon` id; `verdict`: any of rotten, incomplete, single, shared, unread, " +
			"unproven, safe, separated by commas; " + maxAge + "; " + archivePage, answer: "200 list of Content, by name, and over all pages and verdicts `counts` by verdict, " +
			"`unhashed` resources that have none yet, `max_age_seconds`, `daemons: [{id, name, online, can_scrub, misses_writes, listed_at, unhashed}]`. No daemon is asked"}),
		read("/copies/{key}", (*API).getContent, doc{query: maxAge, answer: "200 Content: `{key, name, identity, bytes, files, verdict, reason, independent, copies: [Copy], " +
			"pairs: [{a, b, shares_bytes, shares_disk: yes|no|unknown}]}`. Copy: `{daemon_id, daemon, online, can_scrub, resource_id, root, relative_dir, free_bytes, seen_at, " +
			"complete, verifying, claimed, read_at, read_by_job, since_read: null|changed|touched, changed_file, rotten_files, rotten_since, " +
			"scrub: null | {running, done_bytes, total_bytes, ended_at, edited_files, problem, " +
			"findings: [{path, kind: rotten|unreadable|edited|removed}]}}`"}),
		write("POST", "/copies/scrub", (*API).scrubAll, doc{body: "optional `daemon` id, default all that are online and able; `in_hours`: only within `archive.scrub_hours`",
			answer: "202 `{daemons: [{id, name, copies, bytes, unhashed, refusal}]}`: every copy that they have listed is read back; 409 or 503 when no daemon can"}),
		write("POST", "/copies/{key}/scrub", (*API).scrubContent, doc{body: "optional `daemon` id; default all that are online and able",
			answer: "202 `{copies: [Copy]}` that are read back now, as they were before; 409 when the daemon is unable, 503 when it is offline"}),
		write("POST", "/copies/{key}/mend", (*API).previewMend, doc{body: "optional `daemon` id of the rotten copy; `from` id of the daemon to mend from",
			answer: "202 Preview and `rotten`, `from`: Copy. Nothing changes until the preview is started as a job; 409 when nothing is rotten, or there is no other copy or no route"}),
	}
}

// longestAge is the most that a caller may let a reading count, in seconds.
const longestAge = 100 * 365 * 24 * 3600

func (q *query) maxAge() time.Duration {
	n := q.count("max_age_seconds", 1, 0)
	if n > longestAge {
		q.bad("max_age_seconds", "must be at most %d", int64(longestAge))
	}
	return time.Duration(n) * time.Second
}

func (q *query) verdicts() (out []copies.Verdict) {
	text := q.text("verdict", 256)
	if text == "" {
		return nil
	}
	for word := range strings.SplitSeq(text, ",") {
		if !slices.Contains(copies.Verdicts(), copies.Verdict(word)) {
			q.bad("verdict", "must be a list of rotten, incomplete, single, shared, unread, unproven, safe, separated by commas")
			return nil
		}
		out = append(out, copies.Verdict(word))
	}
	return out
}

func (a *API) listCopies(w http.ResponseWriter, c *call) error {
	q := c.query()
	f := copies.Filter{Text: q.text("text", maxNamed), Daemon: q.id("daemon"), Verdicts: q.verdicts(), MaxAge: q.maxAge()}
	limit := q.count("limit", 1, int64(a.opts.DefaultPage))
	if err := q.err(); err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	page, err := s.Copies.List(c.Context(), f, q.values.Get("cursor"), int(min(limit, int64(a.opts.MaxPage))))
	if err != nil {
		return err
	}
	out := shape.ContentPage{Page: shape.Page[shape.Content]{Items: []shape.Content{}, NextCursor: optional.Of(page.Next)},
		ContentTotals: shape.ContentTotals{Counts: map[string]int{}, Unhashed: page.Unhashed, MaxAgeSeconds: int64(page.MaxAge / time.Second), Daemons: []shape.Holder{}}}
	for _, content := range page.Items {
		out.Items = append(out.Items, showContent(content))
	}
	for _, v := range copies.Verdicts() {
		out.Counts[string(v)] = page.Counts[v]
	}
	for _, m := range page.Machines {
		out.Daemons = append(out.Daemons, shape.Holder{ID: m.ID.String(), Name: m.Name, Online: m.Online, CanScrub: m.CanScrub, ListedAt: instant(m.ListedAt),
			MissesWrites: !m.ChecksFiles, Unhashed: m.Unhashed.Count()})
	}
	return reply(w, c, http.StatusOK, out)
}

func (a *API) getContent(w http.ResponseWriter, c *call) error {
	q := c.query()
	maxAge := q.maxAge()
	if err := q.err(); err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	content, err := s.Copies.Show(c.Context(), c.PathValue("key"), maxAge)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, showContent(content))
}

// daemonsOf reads a body that has nothing but optional ids of daemons.
func daemonsOf(c *call, names ...string) (ids []uuid.UUID, err error) {
	b, err := c.body()
	if err != nil {
		return nil, err
	}
	defer b.release()
	b.only(names...)
	for _, name := range names {
		ids = append(ids, orNilID(b.id(name)))
	}
	return ids, b.err()
}

func (a *API) scrubContent(w http.ResponseWriter, c *call) error {
	ids, err := daemonsOf(c, "daemon")
	if err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	ordered, err := s.Copies.Scrub(a.audited(c, "content.scrub", "content", nil), c.PathValue("key"), ids[0])
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusAccepted, shape.ScrubOrder{Copies: showCopies(ordered)})
}

func (a *API) scrubAll(w http.ResponseWriter, c *call) error {
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	b.only("daemon", "in_hours")
	daemon, inHours := orNilID(b.id("daemon")), b.is("in_hours")
	if err := b.err(); err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	sweeps, err := s.Copies.ScrubAll(a.audited(c, "content.scrub", "content", nil), daemon, !inHours)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusAccepted, shape.Sweeps{Daemons: each(sweeps, func(s *copies.Sweep) shape.Sweep {
		out := shape.Sweep{ID: s.Machine.ID.String(), Name: s.Machine.Name, Copies: s.Copies, Bytes: s.Bytes, Unhashed: s.Unhashed}
		if s.Refusal != nil {
			out.Refusal = optional.Of(fault.Message(s.Refusal))
		}
		return out
	})})
}

func (a *API) previewMend(w http.ResponseWriter, c *call) error {
	ids, err := daemonsOf(c, "daemon", "from")
	if err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	mends, err := s.Copies.Mends(c.Context(), c.PathValue("key"), ids[0], ids[1])
	if err != nil {
		return err
	}
	routes, err := s.Routes.List(c.Context(), false)
	if err != nil {
		return err
	}
	m, over, err := routeToMend(mends, routes)
	if err != nil {
		return err
	}
	id, err := s.Previews.PreviewFiles(a.audited(c, "preview.create", "preview", nil), mendRequest(m, over), nil, by(c).Principal)
	if err != nil {
		return err
	}
	p, err := s.Previews.Show(c.Context(), id)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusAccepted, shape.MendPreview{Preview: showPreview(&p), Rotten: showCopy(m.Rotten), From: showCopy(m.Good)})
}

// routeToMend takes the first source with a route that is ready, or else with any: its preview then says what is wrong.
func routeToMend(mends []copies.Mend, routes []ways.View) (copies.Mend, uuid.UUID, error) {
	for _, ready := range []bool{true, false} {
		for _, m := range mends {
			for i := range routes {
				if r := &routes[i]; r.Source.Ref.ID == m.Good.DaemonID && r.Target.Ref.ID == m.Rotten.DaemonID && r.Verdict.Ready == ready {
					return m, r.ID, nil
				}
			}
		}
	}
	return copies.Mend{}, uuid.Nil, fault.New(fault.Conflict,
		"no route leads from %[1]s to %[2]s; make one: `signalbox routes create NAME --from %[1]s --to %[2]s`",
		mends[0].Good.Daemon, mends[0].Rotten.Daemon)
}

// mendRequest copies, for a link would tie the mended file to the good one, and leaves a torrent running or not as it is.
func mendRequest(m copies.Mend, over uuid.UUID) job.Request {
	p := &pb.JobPolicies{StageMethods: []pb.MaterializeMethod{pb.MaterializeMethod_MATERIALIZE_METHOD_COPY_SPARSE}, KeepFreeBytes: 1,
		Activation: pb.ActivationPolicy_ACTIVATION_POLICY_LEAVE_STOPPED}
	if m.Rotten.Summary.GetBackendState() == pb.BackendState_BACKEND_STATE_SEEDING {
		p.Activation = pb.ActivationPolicy_ACTIVATION_POLICY_START
	}
	return job.Request{Operation: pb.JobOperation_JOB_OPERATION_TRANSFER, Source: m.Good.DaemonID, ResourceID: m.Good.ResourceID,
		Target: m.Rotten.DaemonID, Mend: m.Rotten.ResourceID, Refresh: true, Route: over, Policies: p,
		Origin: job.Origin{Reason: "it mends the files that a scrub found rotten at " + m.Rotten.Daemon}}
}

func showContent(c *copies.Content) shape.Content {
	return shape.Content{Key: c.Key, Name: c.Name, Identity: showIdentity(c.Identity), Bytes: c.Bytes, Files: c.Files, Verdict: string(c.Verdict),
		Reason: c.Reason, Independent: c.Independent(), Copies: showCopies(c.Copies), Pairs: each(c.Pairs, func(p *copies.Pair) shape.CopyPair {
			return shape.CopyPair{A: p.A, B: p.B, SharesBytes: string(p.Bytes), SharesDisk: string(p.Disk)}
		})}
}

func showCopies(list []*copies.Copy) []shape.Copy {
	return each(list, func(x **copies.Copy) shape.Copy { return showCopy(*x) })
}

func showCopy(x *copies.Copy) shape.Copy {
	out := shape.Copy{DaemonID: x.DaemonID.String(), Daemon: x.Daemon, Online: x.Online, CanScrub: x.CanScrub, ResourceID: x.ResourceID,
		Root: x.Summary.GetContentRootId(), RelativeDir: x.Summary.GetRelativeDir(), FreeBytes: x.FreeBytes, SeenAt: shape.Time(x.SeenAt),
		Complete: x.Complete, Verifying: x.Verifying, Claimed: x.Claimed, SinceRead: optional.Of(string(x.SinceRead)), ChangedFile: optional.Of(x.ChangedFile),
		ReadAt: instant(x.ReadAt), ReadByJob: idOrNull(x.ReadBy), RottenFiles: x.Damaged, RottenSince: instant(x.DamagedSince)}
	if r := x.Report; r != nil {
		out.Scrub = &shape.Scrub{Running: r.GetScrubbing(), DoneBytes: r.GetDoneBytes(), TotalBytes: r.GetTotalBytes(), EndedAt: stampOrNull(r.GetEndedAt()),
			EditedFiles: r.GetEditedCount(), Problem: optional.Of(r.GetProblem()), Findings: each(r.GetFindings(), func(f **pb.FileFinding) shape.Finding {
				return shape.Finding{Path: (*f).GetPath(), Kind: enumText((*f).GetKind())}
			})}
	}
	return out
}

func stampOrNull(t *timestamppb.Timestamp) *shape.Time {
	if t == nil {
		return nil
	}
	return instant(t.AsTime())
}
