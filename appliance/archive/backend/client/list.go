package client

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/content"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/torrent"
)

// many is how many torrents a client may have and still be asked about each.
const many = 2000

// all asks the client for its torrents. The list is shared: nobody changes it.
func (b *Backend) all(ctx context.Context) ([]Torrent, error) {
	list, err := b.o.Driver.List(ctx)
	if err != nil {
		return nil, err
	}
	list = slices.DeleteFunc(list, func(t Torrent) bool { return t.isProbe() })
	b.memory.keep(list, b.o.Clock.Now())
	b.latest.Store(&list)
	return list, nil
}

// ListResources implements backend.Backend with one call to the client, and one more for each torrent that is new to it. Of more
// than 2,000 torrents the older ones are listed without their number of files until their tree is asked for. A change on disk
// that the client has not noticed shows only in torrents whose tree was asked for lately; Doubt looks at others.
func (b *Backend) ListResources(ctx context.Context) (*backend.Listing, error) {
	unlock, err := b.listing.Lock(ctx, "")
	if err != nil {
		return nil, err
	}
	defer unlock()
	if err := disk.VerifyRoots(b.o.Roots); err != nil {
		return nil, err
	}
	a, err := b.told(ctx)
	if err != nil {
		return nil, err
	}
	list, err := b.all(ctx)
	if err != nil {
		return nil, err
	}
	watches, disturbances := b.memory.undisturbed(list)
	resources, err := b.summaries(ctx, a, list, watches)
	if err != nil {
		return nil, err
	}
	return &backend.Listing{Resources: resources, Token: token(resources, disturbances)}, nil
}

// summaries are sorted by resource ID.
func (b *Backend) summaries(ctx context.Context, a *About, list []Torrent, watches map[string]*watch) (out []*archivepb.ResourceSummary, err error) {
	newestFirst := make([]*Torrent, len(list))
	for i := range list {
		newestFirst[i] = &list[i]
	}
	slices.SortFunc(newestFirst, func(x, y *Torrent) int { return cmp.Or(y.Added.Compare(x.Added), cmp.Compare(x.Handle, y.Handle)) })
	places := map[string]backend.Location{}
	out = make([]*archivepb.ResourceSummary, len(list))
	for i, t := range newestFirst {
		s, known := b.memory.shape(*t)
		if !known {
			s = shape{logical: uint64(t.Bytes), selected: uint64(t.WantedBytes)}
			// Where the sums differ only the files tell a selection from padding, unless the client takes that for files too.
			// A torrent without a folder needs them for its footprint.
			if _, own := t.ownTop(); i < many || !own || t.Bytes != t.WantedBytes && !a.NeedsPadding {
				if s, err = b.askShape(ctx, a, *t, s); err != nil {
					return nil, err
				}
			}
		}
		at, known := places[t.Dir]
		if !known {
			at, _ = b.MapPath(t.Dir) // a torrent outside the roots is listed without a place
			places[t.Dir] = at
		}
		out[i] = summarize(a, t, s, at, watches[t.Handle])
	}
	slices.SortFunc(out, func(x, y *archivepb.ResourceSummary) int {
		return cmp.Compare(x.Resource.ResourceId, y.Resource.ResourceId)
	})
	return out, nil
}

// askShape finds the shape of a torrent. Trouble with that one alone leaves the rough one.
func (b *Backend) askShape(ctx context.Context, a *About, t Torrent, rough shape) (shape, error) {
	if a.NeedsPadding { // it knows neither padding nor v2 hashes
		if v, err := b.describe(ctx, t); err == nil {
			s := shapeOf(v, v.Totals())
			b.memory.keepShape(t, s)
			return s, nil
		}
	}
	files, err := b.o.Driver.Files(ctx, t.Handle)
	if err != nil {
		if code := backend.CodeOf(err); code != archivepb.ErrorCode_ERROR_CODE_NOT_FOUND && code != archivepb.ErrorCode_ERROR_CODE_LIMIT_EXCEEDED {
			return rough, err
		}
		b.memory.keepShape(t, rough)
		return rough, nil
	}
	s := shape{files: uint32(len(files)), listDigest: digestFiles(files)}
	var selection backend.Selection
	for _, f := range files {
		selection.Add(f.Bytes, f.Wanted)
		if s.logical += uint64(f.Bytes); f.Wanted {
			s.selected += uint64(f.Bytes)
			s.addWanted(f.Path, f.Bytes)
		}
	}
	if !a.NeedsPadding { // such a list does not say which files are padding
		s.selection = selection.Message()
	}
	b.memory.keepShape(t, s)
	return s, nil
}

func summarize(a *About, t *Torrent, s shape, at backend.Location, w *watch) *archivepb.ResourceSummary {
	id := &archivepb.ResourceIdentity{InfohashV1: t.V1, InfohashV2: cmp.Or(t.V2, s.v2), DisplayName: torrent.DisplayName(t.Name)}
	m := &archivepb.ResourceSummary{
		Resource:     &archivepb.ResourceRef{ResourceId: t.id(), Identity: id},
		LogicalBytes: s.logical, SelectedBytes: s.selected, CompletedSelectedBytes: s.selected, FileCount: s.files,
		PartialSelection: s.selected < s.logical,
		BackendState:     t.state(true),
		ContentRootId:    at.RootID, RelativeDir: at.Dir,
		Category: t.Category, Labels: t.Labels, ShareLimits: t.Limits.Message(), Stopped: t.Activity == Stopped,
		Seeding: &archivepb.SeedingFacts{Ratio: min(max(t.Ratio, 0), math.MaxFloat32), Seconds: uint64(max(t.SeedingSeconds, 0)),
			UploadedBytes: uint64(max(t.UploadedBytes, 0))},
	}
	m.Trackers, m.Privacy, m.Selection = t.Trackers, cmp.Or(t.Privacy, s.privacy), s.selection
	m.Unfinished = !t.Complete && (t.Activity == Running || t.Activity == Stopped)
	m.Footprint = footprint(t, s, at)
	if !t.Complete {
		m.CompletedSelectedBytes -= min(uint64(max(t.LeftBytes, 1)), s.selected)
	}
	if w.holdsFor(*t) {
		m.ContentRevision, m.CompletedSelectedBytes, m.BackendState = w.revision, w.completed, t.state(w.complete)
		m.NewestMtime = w.newest.Message()
	}
	if t.Activity == Broken {
		m.Problem = a.Name + " does not find its files or cannot use them; check that their disk is mounted"
	}
	if year := t.Added.Year(); year >= 2000 && year < 2200 {
		m.AddedAt = timestamppb.New(t.Added)
	}
	return m
}

// token leaves out what changes all the time, and what only comes to be known: the pages of a long list could otherwise never be
// fetched from one revision.
func token(list []*archivepb.ResourceSummary, disturbances uint64) string {
	h := sha256.New()
	b := content.AppendNumbers(nil, disturbances)
	for _, m := range list {
		completed := m.CompletedSelectedBytes
		if m.BackendState == archivepb.BackendState_BACKEND_STATE_DOWNLOADING || m.BackendState == archivepb.BackendState_BACKEND_STATE_CHECKING {
			completed = 0
		}
		b = content.AppendNumbers(b, uint64(m.BackendState), m.LogicalBytes, m.SelectedBytes, completed)
		for _, text := range [...]string{m.Resource.ResourceId, m.Resource.Identity.DisplayName, m.ContentRootId, m.RelativeDir, m.Category,
			strings.Join(m.Labels, "\x00"), backend.StateToken(m)} {
			b = append(content.AppendNumbers(b, uint64(len(text))), text...)
		}
		h.Write(b)
		b = b[:0]
	}
	return hex.EncodeToString(h.Sum(nil))
}
