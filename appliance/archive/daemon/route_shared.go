package daemon

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/term"
)

// Share is where this machine sees the outbox of another one.
type Share struct {
	// Marker is the name that routes give to the shared outbox.
	Marker string
	// Open returns the handle of the directory, as Root.Open does. The directory is another machine's: nothing is written
	// to it.
	Open func() (*beneath.Root, error)
}

func (k *withWays) share(r *pb.Route) *Share {
	for i := range k.shares {
		if k.shares[i].Marker == archive.SharedMarker(r) {
			return &k.shares[i]
		}
	}
	return nil
}

// own returns the root of this side, or says that it is not configured.
func (k *withWays) own(r *pb.Route, side pb.ParticipantRole) (*Root, *pb.ErrorDetail) {
	id, kind := r.GetTarget().GetRootId(), pb.RootKind_ROOT_KIND_RECEIVE
	if side == pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE {
		id, kind = r.GetSource().GetRootId(), pb.RootKind_ROOT_KIND_OUTBOX
	}
	if root := findRoot(k.roots, id, kind); root != nil {
		return root, nil
	}
	return nil, valid.Detail(pb.ErrorCode_ERROR_CODE_NOT_FOUND, fmt.Sprintf("there is no %s root %q here", archive.Word(kind), id), "root_id", id)
}

func (k *withWays) checkShare(r *pb.Route) *pb.ErrorDetail {
	if k.share(r) == nil {
		marker := archive.SharedMarker(r)
		return valid.Detail(pb.ErrorCode_ERROR_CODE_PATH_UNMAPPED,
			fmt.Sprintf(term.ThisDaemon+" has no path for the shared outbox %q: add a [[shared]] entry with this marker", marker), "marker", marker)
	}
	return nil
}

// Probe files stand beside the owner file of the source's outbox root.
func probeName(r *pb.Route) string { return layout.ProbeName(r.GetRouteId()) }

// probeText is the content of a probe file.
func probeText(r *pb.Route, nonce string) []byte {
	return fmt.Appendf(nil, "archive-control route probe\n%s\n%s\n", r.GetRouteId(), nonce)
}

// nonceIn reads the nonce of a probe file; "" when it is none of this route.
func nonceIn(r *pb.Route, text []byte) string {
	rest, ok := bytes.CutPrefix(text, []byte("archive-control route probe\n"+r.GetRouteId()+"\n"))
	nonce, ended := bytes.CutSuffix(rest, []byte("\n"))
	if b, err := hex.DecodeString(string(nonce)); !ok || !ended || err != nil || len(b) != 16 {
		return ""
	}
	return string(nonce)
}

// readInPlace is the target's probe for the kind SHARED_DIRECTORY: it reads the probe file where it sees the source's outbox.
func (k *withWays) readInPlace(r *pb.Route, result *pb.ProbeResult) error {
	text, err := k.readShare(r)
	if err != nil {
		return err
	}
	if seen(result, r, text); result.NonceSeen == "" {
		return backend.Fail("UNAVAILABLE", "the probe file in the shared outbox %q is not of this route", archive.SharedMarker(r))
	}
	return nil
}

// seen notes the probe file as this side has written or read it.
func seen(result *pb.ProbeResult, r *pb.Route, text []byte) {
	sum := sha256.Sum256(text)
	result.NonceSeen, result.Sha256 = nonceIn(r, text), hex.EncodeToString(sum[:])
}

// measure is the part of a probe that needs nothing of the other side.
func (k *withWays) measure(ctx context.Context, p RouteProbe) (*pb.ProbeResult, error) {
	root, _ := k.own(p.Route, p.Side)
	dir, err := root.Open()
	if err != nil {
		return nil, err
	}
	if err := dir.Verify(); err != nil {
		return nil, err
	}
	result := &pb.ProbeResult{SameFilesystem: true} // Verify has compared the root with what it was
	if _, result.FreeBytes, err = dir.Space(); err != nil {
		return nil, err
	}
	m, err := dir.Probe(ctx)
	if err != nil {
		return nil, err
	}
	result.Profile, result.DurableRename = m.Profile, m.DurableRename
	result.SparseOk, result.NoreplaceRenameOk = m.Profile.GetSupportsSparse(), m.Profile.GetSupportsNoreplaceRename()
	if p.Side == pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE {
		return result, k.leave(dir, p, result)
	}
	return result, nil
}

// leave writes the probe file, unless it is there already.
func (k *withWays) leave(dir *beneath.Root, p RouteProbe, result *pb.ProbeResult) error {
	name, text := probeName(p.Route), probeText(p.Route, p.Nonce)
	seen(result, p.Route, text)
	found, err := dir.ReadFile(name, layout.MaxProbe)
	if err == nil && bytes.Equal(found, text) {
		return nil
	}
	if err != nil && !beneath.IsNotFound(err) {
		return err
	}
	temp := name + ".tmp-" + p.Nonce
	if err := dir.Unlink(temp); err != nil && !beneath.IsNotFound(err) {
		return err
	}
	if err := disk.WriteNew(dir, temp, text, 0o644); err != nil {
		return err
	}
	if err := dir.Unlink(name); err != nil && !beneath.IsNotFound(err) {
		return err
	}
	if err := dir.RenameNoReplace(temp, dir, name); err != nil {
		return err
	}
	_, err = dir.SyncDir(beneath.ControlDir)
	return err
}

// readShare reads the source's probe file. The owner file of the directory must name the source and its root: an empty mount
// point has none, and the outbox of another machine may have a root of that name.
func (k *withWays) readShare(r *pb.Route) ([]byte, error) {
	if d := k.checkShare(r); d != nil {
		return nil, backend.Fail("PATH_UNMAPPED", "%s", d.GetMessage())
	}
	share := k.share(r)
	dir, err := share.Open()
	if err != nil {
		return nil, err
	}
	if err := dir.Verify(); err != nil {
		return nil, err
	}
	owner, err := dir.Owner()
	if err != nil {
		return nil, err
	}
	if want := r.GetSource().GetRootId(); owner.Root != want {
		return nil, backend.Fail("UNAVAILABLE", "the shared outbox %q holds root %q instead of %q; is it mounted?", share.Marker, owner.Root, want)
	}
	if want := r.GetSourceClientId(); owner.Daemon != "" && owner.Daemon != want {
		return nil, backend.Fail("UNAVAILABLE", "the shared outbox %q is root %q of daemon %s instead of daemon %s; is the right one mounted?", share.Marker,
			owner.Root, owner.Daemon, want)
	}
	text, err := dir.ReadFile(probeName(r), layout.MaxProbe)
	if beneath.IsNotFound(err) {
		return nil, backend.Fail("UNAVAILABLE", term.TheSource+"'s probe file is not in the shared outbox %q", share.Marker)
	}
	return text, err
}

// Remove ends the route's streams and takes the source's probe file away.
func (k *withWays) Remove(_ context.Context, p RouteProbe, _ bool) error {
	if p.Route.GetTarget().GetPeer() != nil {
		k.streams.Drop(p.Route)
	}
	k.refused.Delete(p.Route.GetRouteId())
	if p.Side != pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE {
		return nil
	}
	root, _ := k.own(p.Route, p.Side)
	if root == nil {
		return nil // the root is no longer configured: its files are the operator's
	}
	dir, err := root.Open()
	if err != nil {
		return err
	}
	return beneath.IgnoreNotFound(dir.Unlink(probeName(p.Route)))
}
