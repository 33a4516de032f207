package rsync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/daemon/work"
	"signalbox/appliance/archive/files/arrival"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/archive/files/layout"
)

var (
	_ daemon.Way   = (*Client)(nil)
	_ work.Carrier = (*Client)(nil)
)

// Fetch implements daemon.Way: the probe file comes by rsync as payload would.
func (c *Client) Fetch(ctx context.Context, r *pb.Route) ([]byte, error) {
	dir, name := path.Split(layout.ProbeName(r.GetRouteId()))
	text, err := c.read(ctx, archive.RsyncLogin(r), dir, name, layout.MaxProbe)
	if errors.Is(err, context.DeadlineExceeded) {
		return nil, backend.Fail("UNAVAILABLE", "the login at %s takes too long", address(archive.RsyncLogin(r)))
	}
	return text, err
}

// read returns a file that is small enough for memory.
func (c *Client) read(ctx context.Context, login *pb.RsyncEndpoint, from, name string, limit int64) ([]byte, error) {
	dir, err := c.scratch(ctx)
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if err := c.Pull(ctx, Pull{Login: login, From: from, To: dir, Names: []string{name}, MaxBytes: uint64(limit)}); err != nil {
		return nil, err
	}
	root, err := beneath.Open(dir, beneath.Options{})
	if err != nil {
		return nil, err
	}
	defer root.Close()
	text, err := root.ReadFile(name, limit)
	if beneath.IsNotFound(err) {
		return nil, backend.Fail("UNAVAILABLE", "%s at %s is not a regular file of at most %d bytes",
			path.Join(from, name), address(login), limit)
	}
	return text, err
}

// Carry implements work.Carrier. It logs in again for as long as that brings bytes.
func (c *Client) Carry(ctx context.Context, d *work.Delivery) (string, error) {
	p := Pull{Login: archive.RsyncLogin(d.Route), From: path.Join(layout.Jobs, d.JobDir)}
	dir, err := d.Begin(func(name string, limit int64) ([]byte, error) {
		text, err := c.read(ctx, p.Login, p.From, name, limit)
		return text, broken(err)
	})
	if err == nil {
		err = dir.Settle(ctx) // rsync takes on trust what is there
	}
	if err != nil {
		return "", err
	}
	p.Limit = copyfile.All(d.Limits...)
	payload := p
	payload.To = dir.Path()
	for _, payload.Sparse = range []bool{false, true} {
		if err := c.bringAll(ctx, dir, payload, false); err != nil {
			return "", err
		}
	}
	if err := c.bringArtifacts(ctx, dir, p); err != nil {
		return "", err
	}
	return fmt.Sprintf("rsync over ssh from %s@%s", p.Login.GetUser(), address(p.Login)), nil
}

// bringArtifacts has a run of its own, because either end may have another name for their directory.
func (c *Client) bringArtifacts(ctx context.Context, dir *arrival.Dir, p Pull) error {
	jobDir := p.From
	p.From, p.To = path.Join(jobDir, layout.Aux), dir.AuxPath()
	err := c.bringAll(ctx, dir, p, true)
	if backend.CodeOf(err) != pb.ErrorCode_ERROR_CODE_TRANSFER_INTERRUPTED {
		return err
	}
	p.From = path.Join(jobDir, layout.AuxOnWindows)
	if c.bringAll(ctx, dir, p, true) == nil {
		return nil
	}
	return err
}

// bringAll repeats bring for as long as that brings bytes.
func (c *Client) bringAll(ctx context.Context, dir *arrival.Dir, p Pull, artifacts bool) error {
	for {
		grown, err := c.bring(ctx, dir, p, artifacts)
		if !grown || backend.CodeOf(err) != pb.ErrorCode_ERROR_CODE_TRANSFER_INTERRUPTED {
			return err
		}
	}
}

// bring runs rsync once for the files that lack something: the artifacts, or else the payload that is
// sparse, or not, as p says. What counts is what the disk shows; rsync's output only says where to look.
func (c *Client) bring(ctx context.Context, dir *arrival.Dir, p Pull, artifacts bool) (grown bool, err error) {
	index := map[string]int{}
	for i, f := range dir.Files() {
		name, artifact := strings.CutPrefix(f.Name, layout.Aux+"/")
		if !dir.Whole(i) && artifact == artifacts && f.Data < f.Bytes == p.Sparse {
			index[name], p.Names, p.MaxBytes = i, append(p.Names, name), max(p.MaxBytes, uint64(f.Bytes))
		}
	}
	if len(index) == 0 {
		return false, nil
	}
	var failed error
	look := func(name string) {
		if i, ok := index[name]; ok {
			more, err := dir.Grown(i)
			grown, failed = grown || more, cmp.Or(failed, err)
		}
	}
	var last string
	p.Progress = func(name string) {
		if name != last {
			look(last)
		}
		last = name
		look(name)
	}
	err = c.Pull(ctx, p)
	for _, name := range p.Names {
		look(name)
	}
	// rsync ends at the first file that it cannot write, and has closed those before without an error.
	if i, ok := index[last]; ok && failedToWrite(err) {
		dir.Doubt(i)
	}
	return grown, cmp.Or(failed, broken(err))
}

func failedToWrite(err error) bool {
	code := backend.CodeOf(err)
	return code == pb.ErrorCode_ERROR_CODE_NO_SPACE || code == pb.ErrorCode_ERROR_CODE_FILESYSTEM_LIMIT || code == pb.ErrorCode_ERROR_CODE_WRITE_ERROR
}

// broken gives a failure of the way the code after which a job waits for its route, or takes another way. The probe tells
// the route's own code.
func broken(err error) error {
	switch backend.CodeOf(err) {
	case pb.ErrorCode_ERROR_CODE_UNAVAILABLE, pb.ErrorCode_ERROR_CODE_HOST_KEY_MISMATCH, pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED,
		pb.ErrorCode_ERROR_CODE_UNSUPPORTED, pb.ErrorCode_ERROR_CODE_NOT_FOUND:
		return backend.Fail("TRANSFER_INTERRUPTED", "%s", backend.Detail(err).GetMessage())
	}
	return err
}
