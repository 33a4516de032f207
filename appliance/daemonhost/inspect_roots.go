package daemonhost

import (
	"context"
	"errors"
	"fmt"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/kit/human"
)

// inspectRoots measures every root and, if all are in order, runs test jobs on them.
func inspectRoots(ctx context.Context, c *daemonconfig.Config, known *knownRoots) (out []Finding) {
	var all roots
	defer all.close()
	writable := map[daemonconfig.RootKind][]opened{}
	sound := true
	for _, r := range known.allRoots(c) {
		f := Finding{Subject: string(r.Kind) + " root " + r.ID}
		dir, err := openRoot(c, r, nil)
		if err == nil {
			all.list = append(all.list, opened{r, dir})
			if err = apart(all.list); err == nil {
				f.Text, f.Warning, err = inspectRoot(ctx, c, opened{r, dir}, known)
			}
		}
		if f.OK = err == nil; !f.OK {
			f.Text, f.NoSpace, sound = err.Error(), isNoSpace(err), false
		}
		out = append(out, f)
		if f.OK && !f.Warning {
			writable[r.Kind] = append(writable[r.Kind], opened{r, dir})
		}
		if f.OK && r.Kind == daemonconfig.Content {
			out = append(out, inspectContentRoot(ctx, c, opened{r, dir}, !f.Warning)...)
		}
	}
	if !sound {
		return out
	}
	if c.Role != "source" && c.Destination == "" && len(writable[daemonconfig.Content]) == 0 {
		return append(out, Finding{Subject: "role", Text: `no content root is writable, so nothing can be copied here; let the daemon write to one, or set role = "source"`})
	}
	return append(out, testJobs(ctx, c, writable)...)
}

func isNoSpace(err error) bool {
	step, ok := errors.AsType[*daemon.StepError](err)
	return beneath.CodeOf(err) == beneath.NoSpace || ok && step.Detail.GetCode() == pb.ErrorCode_ERROR_CODE_NO_SPACE
}

func inspectRoot(ctx context.Context, c *daemonconfig.Config, o opened, known *knownRoots) (text string, readOnly bool, err error) {
	owner, err := o.dir.Owner()
	switch {
	case err != nil:
		return "", false, err
	case owner.Root != "" && owner.Root != o.ID:
		return "", false, fmt.Errorf("%s belongs to root %q already; each directory serves one root", o.Path, owner.Root)
	case owner.Daemon != "" && owner.Daemon != c.ClientID:
		return "", false, remedy(c, o, fmt.Errorf("%w: %s is %q of daemon %s", beneath.ErrOtherDaemon, o.Path, owner.Root, owner.Daemon))
	case owner.Root == "" && !known.mayLackOwner(o):
		return "", false, remedy(c, o, fmt.Errorf("this daemon has used %s, which now has %w", o.Path, beneath.ErrNoOwner))
	}
	_, free, err := o.dir.Space()
	if err != nil {
		return "", false, err
	}
	m, err := o.dir.Probe(ctx)
	if mayStayReadOnly(c, o, err) {
		text = fmt.Sprintf("%s is read-only: content can be copied from it, but not evicted or received (%v)", o.Path, errors.Unwrap(err))
		if err = nil; owner.Root == "" {
			err = refuseEmptyReadOnly(o.dir)
		}
		return text, true, err
	}
	if err != nil {
		return "", false, err
	}
	if !m.Profile.GetSupportsHardlink() && !m.Profile.GetSupportsNoreplaceRename() && !o.dir.ChecksRenames() {
		return "", false, fmt.Errorf("%s: %w", o.Path, beneath.ErrNoSafeRename)
	}
	text = fmt.Sprintf("%s: %s free, %s", o.Path, human.Size(free), abilities(m.Profile))
	if !m.Symlinks {
		text += "; has no symbolic links"
	}
	if !m.KeepsModes {
		text += "; keeps no modes"
	}
	return text, false, nil
}

// inspectContentRoot warns of what works, but at a price.
func inspectContentRoot(ctx context.Context, c *daemonconfig.Config, o opened, writable bool) (out []Finding) {
	var can *pb.FilesystemProfile
	if m, err := o.dir.Probe(ctx); err == nil {
		can = m.Profile
	}
	for _, w := range []struct {
		applies bool
		text    string
	}{
		{writable && !can.GetSupportsHardlink() && !can.GetSupportsNoreplaceRename(), "this driver cannot rename without replacing, so the " +
			"daemon checks each name just before; let no other program write where a job does, or use the kernel's driver"},
		{o.dir.NumbersNames() && (!writable || can.GetSupportsHardlink()), "this FUSE mount hides which names are hard links of one file, so each is copied by itself; mount it with use_ino"},
		{writable && o.dir.SplitsRenames(), "this mergerfs pool refuses renames between its disks, so jobs and the trash need copies; mount it with " +
			"ignorepponrename=true"},
		{o.Disk == "" && o.dir.Remote(), "its disks may belong to another machine, so its copies stay unverified; name the disks of both " +
			"copies with root.disk, or with --disk when you set a daemon up"},
		{writable && c.Backend.IsClient() && o.StateDir == "", OrphanAdvice(o.Root)},
	} {
		if w.applies {
			out = append(out, Finding{Subject: "content root " + o.ID, OK: true, Warning: true, Text: w.text})
		}
	}
	return out
}

// abilities says in words what a file system can do.
func abilities(p *pb.FilesystemProfile) string {
	var can []string
	for _, a := range []struct {
		there bool
		name  string
	}{{p.GetSupportsSparse(), "sparse files"}, {p.GetSupportsHardlink(), "hard links"}, {p.GetSupportsReflink(), "clones"},
		{p.GetSupportsNoreplaceRename(), "renames that replace nothing"}} {
		if a.there {
			can = append(can, a.name)
		}
	}
	text := "has " + strings.Join(can, ", ")
	if len(can) == 0 {
		text = "has no sparse files, links or clones"
	}
	if !p.GetCaseSensitive() {
		text += "; folds case"
	}
	if p.GetWindowsNames() {
		text += "; takes only names that Windows allows"
	}
	if most := p.GetMaxFileBytes(); most > 0 && most < 1<<32 {
		text += "; takes only files below 4 GiB"
	}
	return text
}
