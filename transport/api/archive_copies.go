package api

import (
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/job"
	ways "signalbox/appliance/archive/control/route"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func copyRoutes() []route {
	return archiveSection("Copies").of(
		route{at: "GET /copies", id: "listCopies", op: withQuery[shape.CopiesQuery, shape.ContentPage]((*API).listCopies),
			about: "List content by name, with its copies. Uses the daemons' last reports. The totals cover all pages and verdicts. " +
				"`max_age_seconds` is how long a verification counts."},
		route{at: "GET /copies/{key}", id: "getContent", op: withQuery[shape.ContentQuery, shape.Content]((*API).getContent),
			about: "Get one piece of content with its copies."},
		route{at: "POST /copies/scrub", id: "scrubAll", op: withBody[shape.ScrubAllRequest, shape.Sweeps]((*API).scrubAll), status: 202,
			about: "Scrub every listed copy. 409 or 503 if no daemon can."},
		route{at: "POST /copies/{key}/scrub", id: "scrubContent",
			op: withBody[shape.ScrubRequest, shape.ScrubOrder]((*API).scrubContent), status: 202,
			about: "Scrub the copies of one piece of content. Returns them as they were before. 409 if the daemon cannot scrub, 503 if " +
				"it is offline."},
		route{at: "POST /copies/{key}/dismiss", id: "dismissContent", op: noInput[none]((*API).dismissContent),
			about: "Forget the copies of one piece of content that are gone, lack files or are unlisted, and end their alerts. No file " +
				"is changed. 409 if there is no such copy."},
		route{at: "POST /copies/{key}/accept", id: "acceptContent", op: withBody[shape.AcceptRequest, shape.Copy]((*API).acceptContent), status: 202,
			about: "Accept the corrupt files of a folder as edits, so that refreshes copy them. No file is changed. Returns the copy as it " +
				"was. 409 if nothing is corrupt or it cannot be an edit, 503 if the daemon is offline."},
		route{at: "POST /copies/{key}/mend", id: "previewRepair",
			op: withBody[shape.RepairRequest, shape.MendPreview]((*API).previewMend), status: 202,
			about: "Preview the repair of a corrupt copy, and create its route if there is none. No file changes until the preview is " +
				"started as a job. 409 if nothing is corrupt, or there is no other copy."},
	)
}

func (a *API) listCopies(c *call, q shape.CopiesQuery) (out shape.ContentPage, err error) {
	f := copies.Filter{Text: q.Text, Daemon: q.Daemon.ID(), Verdicts: q.Verdict.Split(), Missing: q.Missing,
		MaxAge: time.Duration(q.MaxAgeSeconds) * time.Second}
	page, err := a.Archive.Copies.List(c.Context(), f, q.Cursor, a.pageLimit(q.Limit))
	if err != nil {
		return out, err
	}
	out = shape.ContentPage{Page: shape.Page[shape.Content]{Items: []shape.Content{}, NextCursor: optional.Of(page.Next)},
		ContentTotals: shape.ContentTotals{Counts: map[string]int{}, Unhashed: page.Unhashed, MaxAgeSeconds: int64(page.MaxAge / time.Second),
			Daemons: each(page.Machines, showHolder), Unasked: each(page.Unasked, showHolder)}}
	for _, content := range page.Items {
		out.Items = append(out.Items, showContent(content))
	}
	for _, v := range copies.Verdicts() {
		out.Counts[string(v)] = page.Counts[v]
	}
	return out, nil
}

func showHolder(machine **copies.Machine) shape.Holder {
	m := *machine
	return shape.Holder{ID: m.ID.String(), Name: m.Name, Online: m.Online, CanScrub: true, ListedAt: instant(m.ListedAt),
		Unhashed: m.Unhashed.Count(), Problem: optional.Of(m.Problem)}
}

func (a *API) dismissContent(c *call) (none, error) {
	return none{}, a.Archive.Copies.Dismiss(a.audited(c, "content.dismiss", "content", nil), c.PathValue("key"))
}

func (a *API) acceptContent(c *call, in shape.AcceptRequest) (out shape.Copy, err error) {
	x, err := a.Archive.Copies.Accept(a.audited(c, "content.accept", "content", nil), c.PathValue("key"), in.Daemon.ID(), in.Files)
	if err != nil {
		return out, err
	}
	return showCopy(x), nil
}

func (a *API) getContent(c *call, q shape.ContentQuery) (out shape.Content, err error) {
	content, err := a.Archive.Copies.Show(c.Context(), c.PathValue("key"), time.Duration(q.MaxAgeSeconds)*time.Second)
	if err != nil {
		return out, err
	}
	return showContent(content), nil
}

func (a *API) scrubContent(c *call, in shape.ScrubRequest) (out shape.ScrubOrder, err error) {
	ordered, err := a.Archive.Copies.Scrub(a.audited(c, "content.scrub", "content", nil), c.PathValue("key"), in.Daemon.ID())
	if err != nil {
		return out, err
	}
	return shape.ScrubOrder{Copies: showCopies(ordered)}, nil
}

func (a *API) scrubAll(c *call, in shape.ScrubAllRequest) (out shape.Sweeps, err error) {
	sweeps, err := a.Archive.Copies.ScrubAll(a.audited(c, "content.scrub", "content", nil), in.Daemon.ID(), !in.InHours)
	if err != nil {
		return out, err
	}
	return shape.Sweeps{Daemons: each(sweeps, func(s *copies.Sweep) shape.Sweep {
		out := shape.Sweep{ID: s.Machine.ID.String(), Name: s.Machine.Name, Copies: s.Copies, Bytes: s.Bytes, Unhashed: s.Unhashed}
		if s.Refusal != nil {
			out.Refusal = optional.Of(fault.Message(s.Refusal))
		}
		return out
	})}, nil
}

func (a *API) previewMend(c *call, in shape.RepairRequest) (out shape.MendPreview, err error) {
	mends, err := a.Archive.Copies.Mends(c.Context(), c.PathValue("key"), in.Daemon.ID(), in.From.ID())
	if err != nil {
		return out, err
	}
	routes, err := a.Archive.Routes.List(c.Context(), false)
	if err != nil {
		return out, err
	}
	m, over := routeToMend(mends, routes)
	if over == uuid.Nil {
		machine := func(x *copies.Copy) *batch.Machine {
			return &batch.Machine{No: x.DaemonNo, ID: x.DaemonID, Name: x.Daemon}
		}
		if over, _, err = a.awaitRoute(c, machine(m.Good), machine(m.Rotten)); err != nil {
			return out, err
		}
	}
	id, err := a.Archive.Previews.PreviewFiles(a.audited(c, "preview.create", "preview", nil), mendRequest(m, over), nil, by(c).Principal)
	if err != nil {
		return out, err
	}
	p, err := a.Archive.Previews.Show(c.Context(), id)
	if err != nil {
		return out, err
	}
	return shape.MendPreview{Preview: showPreview(&p), Rotten: showCopy(m.Rotten), From: showCopy(m.Good)}, nil
}

// routeToMend takes the first source with a route that is ready, or else with any: its preview then says what is wrong.
// The route is uuid.Nil if no source has one.
func routeToMend(mends []copies.Mend, routes []ways.View) (copies.Mend, uuid.UUID) {
	for _, ready := range []bool{true, false} {
		for _, m := range mends {
			for i := range routes {
				if r := &routes[i]; r.Source.Ref.ID == m.Good.DaemonID && r.Target.Ref.ID == m.Rotten.DaemonID && r.Verdict.Ready == ready {
					return m, r.ID
				}
			}
		}
	}
	return mends[0], uuid.Nil
}

// mendRequest copies, for a link would tie the mended file to the good one.
func mendRequest(m copies.Mend, over uuid.UUID) job.Request {
	p := &pb.JobPolicies{StageMethods: []pb.MaterializeMethod{pb.MaterializeMethod_MATERIALIZE_METHOD_COPY_SPARSE}, KeepFreeBytes: 1}
	return job.Request{Operation: pb.JobOperation_JOB_OPERATION_TRANSFER, Source: m.Good.DaemonID, ResourceID: m.Good.ResourceID,
		Target: m.Rotten.DaemonID, Mend: m.Rotten.ResourceID, Refresh: true, Route: over, Policies: p,
		Origin: job.Origin{Reason: "it repairs the files that a scrub found corrupt at " + m.Rotten.Daemon}}
}

func showContent(c *copies.Content) shape.Content {
	return shape.Content{Key: c.Key, Name: c.Name, Identity: showIdentity(c.Identity), Bytes: c.Bytes, Files: c.Files, Verdict: string(c.Verdict),
		Absent: each(c.Absent, showAbsentCopy), Qualifier: c.Qualifier, NotCopied: c.Skipped(),
		Partial: c.Partial, Reason: c.Reason, Independent: c.Independent(), Copies: showCopies(c.Copies), Pairs: each(c.Pairs, func(p *copies.Pair) shape.CopyPair {
			return shape.CopyPair{A: p.A, B: p.B, SharesBytes: string(p.Bytes), SharesDisk: string(p.Disk)}
		})}
}

func showAbsentCopy(absent **copies.AbsentCopy) shape.AbsentCopy {
	x := *absent
	return shape.AbsentCopy{DaemonID: x.Machine.ID.String(), Daemon: x.Machine.Name, Online: x.Machine.Online, ResourceID: x.ResourceID,
		Root:        x.Summary.GetContentRootId(),
		RelativeDir: x.Summary.GetRelativeDir(), State: string(x.State), Alert: optional.Of(string(x.Alert)), Since: shape.Time(x.Since),
		JobID: idOrNull(x.Job), PurgeAt: instant(x.PurgeAt), Cause: string(x.Cause)}
}

func showCopies(list []*copies.Copy) []shape.Copy {
	return each(list, func(x **copies.Copy) shape.Copy { return showCopy(*x) })
}

func showCopy(x *copies.Copy) shape.Copy {
	out := shape.Copy{DaemonID: x.DaemonID.String(), Daemon: x.Daemon, Online: x.Online, CanScrub: true, ResourceID: x.ResourceID,
		DiskAway: x.Away.Disk,
		Root:     x.Summary.GetContentRootId(), RelativeDir: x.Summary.GetRelativeDir(), FreeBytes: x.FreeBytes, SeenAt: shape.Time(x.SeenAt),
		Complete: x.Complete, Verifying: x.Verifying, Downloading: x.Downloading(), Claimed: x.Claimed && x.Complete,
		SinceRead: optional.Of(string(x.SinceRead)), ChangedFile: optional.Of(x.ChangedFile), Acceptable: x.Acceptable(),
		ReadAt: instant(x.ReadAt), ReadByJob: idOrNull(x.ReadBy), RottenFiles: x.Damaged, RottenSince: instant(x.DamagedSince)}
	if r := x.Report; r != nil {
		out.Scrub = &shape.Scrub{Running: r.GetScrubbing(), DoneBytes: r.GetDoneBytes(), TotalBytes: r.GetTotalBytes(), EndedAt: stampOrNull(r.GetEndedAt()),
			EditedFiles: r.GetEditedCount(), Problem: optional.Of(r.GetProblem()), Findings: each(r.GetFindings(), func(f **pb.FileFinding) shape.Finding {
				return shape.Finding{Path: (*f).GetPath(), Name: copies.FileName(*f), Kind: archive.Word((*f).GetKind())}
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
