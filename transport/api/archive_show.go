package api

import (
	"cmp"
	"fmt"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/registry"
	ways "signalbox/appliance/archive/control/route"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

// instant is a time that may not be there.
func instant(t time.Time) *shape.Time {
	if t.IsZero() {
		return nil
	}
	return maybe(&t)
}

func showArchiveError(d *pb.ErrorDetail) *shape.ArchiveError {
	if d == nil {
		return nil
	}
	e := &shape.ArchiveError{Code: archive.Word(d.GetCode()), Retryable: d.GetRetryable(), Message: d.GetMessage(), Details: d.GetDetails()}
	if e.Details == nil {
		e.Details = map[string]string{}
	}
	return e
}

func showDaemon(d *registry.Daemon) shape.Daemon {
	state := "offline"
	switch {
	case d.Online && d.Paused:
		state = "paused"
	case d.Online:
		state = "online"
	}
	return shape.Daemon{ID: d.ID.String(), Name: d.Name, State: state, Attached: d.Attached, Role: archive.Word(d.Role), Software: d.Software,
		Version: versionText(d.Major, d.Negotiated), Capabilities: texts(d.Capabilities), Generation: d.Generation, StateEpoch: d.Epoch.String(),
		Remote: d.Remote, ClockSkewMS: d.ClockSkew.Milliseconds(), RegisteredAt: shape.Time(d.RegisteredAt), LastSeenAt: shape.Time(d.LastSeenAt),
		OfflineAt: instant(d.OfflineAt), FirstSeenAt: shape.Time(d.CreatedAt), CutOff: d.CutOff, Mismatch: d.Mismatch()}
}

func showAlert(a *registry.Alert) shape.Alert {
	return shape.Alert{ID: a.No, Kind: string(a.Kind), Detail: a.Detail, DaemonID: idOrNull(a.DaemonID), JobID: idOrNull(a.JobID), Times: a.Times,
		RaisedAt: shape.Time(a.RaisedAt), LastAt: shape.Time(a.LastAt), ClearedAt: instant(a.ClearedAt)}
}

func showView(v *inventory.View) shape.InventoryView {
	return shape.InventoryView{Scope: archive.Word(v.Scope), Revision: v.Revision, Entries: v.Entries, CommittedAt: shape.Time(v.CommittedAt),
		Unhashed: v.Unhashed}
}

func showIdentity(r *pb.ResourceIdentity) shape.ContentIdentity {
	return shape.ContentIdentity{InfohashV1: optional.Of(r.GetInfohashV1()), InfohashV2: optional.Of(r.GetInfohashV2()),
		TreeFingerprint: optional.Of(r.GetTreeFingerprint())}
}

func showResource(r *inventory.Resource) shape.Resource {
	s := r.Summary
	var seeding *shape.Seeding
	if f := s.GetSeeding(); f != nil {
		seeding = &shape.Seeding{Ratio: f.GetRatio(), Seconds: f.GetSeconds(), UploadedBytes: f.GetUploadedBytes()}
	}
	return shape.Resource{ResourceID: s.GetResource().GetResourceId(), Name: inventory.NameOf(s), Identity: showIdentity(s.GetResource().GetIdentity()),
		ContentRevision: s.GetContentRevision(), LogicalBytes: s.GetLogicalBytes(), SelectedBytes: s.GetSelectedBytes(),
		CompletedSelectedBytes: s.GetCompletedSelectedBytes(), FileCount: s.GetFileCount(), BackendState: archive.Word(s.GetBackendState()),
		Root: s.GetContentRootId(), RelativeDir: s.GetRelativeDir(), Category: s.GetCategory(), Labels: texts(s.GetLabels()),
		UncarriedCount: s.GetUncarriedCount(), NotedCount: s.GetNotedCount(), Problem: optional.Of(s.GetProblem()),
		ShareLimits: (*shape.ShareLimits)(backend.LimitsOf(s.GetShareLimits())), Stopped: s.GetStopped(), Seeding: seeding,
		Trackers: texts(s.GetTrackers()), Unfinished: s.GetUnfinished(),
		PartialSelection: s.GetPartialSelection(), Absent: r.Absent, SeenAt: shape.Time(r.SeenAt)}
}

func showFile(f **pb.FileEntry) shape.File {
	e := *f
	out := shape.File{Index: e.GetIndex(), Path: e.GetPath(), Kind: archive.Word(e.GetKind()), LogicalBytes: e.GetLogicalBytes(),
		AllocatedBytes: e.GetAllocatedBytes(), CompletedBytes: e.GetCompletedBytes(), Selected: e.GetSelected(), Sparse: e.GetSparse(),
		Executable: e.GetExecutable(), LinkCount: e.GetLinkCount(), Present: archive.Word(e.GetPresent()), SHA256: optional.Of(e.GetSha256()),
		LinkText: optional.Of(e.GetLinkText()), LinkGroup: e.GetLinkGroup(), Note: optional.Of(e.GetNote())}
	if o := e.GetOwnership(); o != nil {
		out.Ownership = &shape.Ownership{Mode: fmt.Sprintf("%04o", o.GetMode()), UID: o.GetUid(), GID: o.GetGid()}
	}
	if e.GetMtime() != nil {
		at := e.GetMtime().AsTime() // the zero time is a date like any other here
		out.ModifiedAt = maybe(&at)
	}
	return out
}

func showProfile(p *pb.FilesystemProfile) *shape.StorageProfile {
	if p == nil {
		return nil
	}
	return &shape.StorageProfile{CaseSensitive: p.GetCaseSensitive(), NormalizationPreserving: p.GetNormalizationPreserving(),
		WindowsNames: p.GetWindowsNames(), MaxFileBytes: p.GetMaxFileBytes(), MaxNameBytes: p.GetMaxNameBytes(),
		Sparse: p.GetSupportsSparse(), Hardlink: p.GetSupportsHardlink(), Reflink: p.GetSupportsReflink(),
		NoReplaceRename: p.GetSupportsNoreplaceRename()}
}

func showStorage(s *inventory.Storage) shape.Storage {
	e := s.Entry
	return shape.Storage{RootID: e.GetRootId(), Kind: archive.Word(e.GetRootKind()), TotalBytes: e.GetTotalBytes(), FreeBytes: e.GetFreeBytes(),
		Writable: e.GetWritable(), SameFilesystemAs: texts(e.GetSameFilesystemAs()), Profile: showProfile(e.GetProfile()),
		Error: showArchiveError(e.GetError()), SeenAt: shape.Time(s.SeenAt)}
}

func showRouteSide(d *ways.Daemon, e *pb.RouteEndpoint, s *ways.Side) shape.RouteSide {
	out := shape.RouteSide{DaemonID: d.Ref.ID.String(), Daemon: d.Name, Online: d.Online, RootID: e.GetRootId(),
		PublicKey: optional.Of(e.GetPeer().GetPublicKey()), Addresses: texts(e.GetPeer().GetAddresses())}
	if s != nil {
		out.State, out.Sequence, out.Quarantined = archive.Word(s.State), s.LastSequence, s.Quarantined
		out.Error, out.UpdatedAt = showArchiveError(s.Error), instant(s.UpdatedAt)
	}
	return out
}

func (a *API) showRoute(v *ways.View) shape.Route {
	r := shape.Route{ID: v.ID.String(), Name: v.Name, Kind: archive.Word(v.Message.GetKind()), State: archive.Word(v.Verdict.State), Ready: v.Verdict.Ready,
		NotReadyBecause: texts(v.Verdict.Why), SharedMarker: optional.Of(archive.SharedMarker(v.Message)),
		Ways: []shape.RouteWay{}, FallenBack: optional.Of(v.FallenBack()), Hours: optional.Of(v.Message.GetOptions().GetSchedule()),
		SSH:       showSSHLogin(archive.RsyncLogin(v.Message)),
		Bandwidth: optional.Of(v.Message.GetOptions().GetBandwidthBytesPerSecond()),
		Source:    showRouteSide(&v.Source, v.Message.GetSource(), v.SourceSide),
		Target:    showRouteSide(&v.Target, v.Message.GetTarget(), v.TargetSide), Error: showArchiveError(v.Verdict.Error),
		CreatedAt: shape.Time(v.CreatedAt), RemovedAt: instant(v.RemovedAt)}
	if way := v.Way(); way != pb.RouteWay_ROUTE_WAY_UNSPECIFIED {
		r.Way = optional.Of(archive.Word(way))
	}
	for _, w := range v.Ways() {
		r.Ways = append(r.Ways, shape.RouteWay{Way: archive.Word(w.GetWay()), Name: archive.WayText(w.GetWay()), Works: w.GetWorks(),
			Reason: optional.Of(w.GetReason())})
	}
	if h, now := v.Hours(), a.opts.Clock.Now(); !h.Open(now) {
		r.OpensAt = instant(h.NextOpen(now))
	}
	return r
}

func showRouteUpdate(u *ways.Update) shape.RouteUpdate {
	return shape.RouteUpdate{Side: archive.Word(u.Side), Sequence: u.Sequence, State: archive.Word(u.Message.GetState()),
		Error: showArchiveError(u.Message.GetError()), At: shape.Time(u.At)}
}

func showSSHLogin(m *pb.RsyncEndpoint) *shape.SSHLogin {
	if m == nil {
		return nil
	}
	return &shape.SSHLogin{Host: m.GetHost(), Port: int(cmp.Or(m.GetPort(), 22)), User: m.GetUser(), HostKey: m.GetHostKey(), Key: m.GetKeyRef()}
}
