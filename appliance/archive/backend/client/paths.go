package client

import (
	"path"
	"strings"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/kit/fault"
)

// Mapping says that a directory of the client, as in a container, is another one on this machine. Both are absolute.
type Mapping struct{ Client, Local string }

func cleanPaths(paths []Mapping) (out []Mapping, err error) {
	seen := map[string]bool{}
	for _, m := range paths {
		if !path.IsAbs(m.Client) || !path.IsAbs(m.Local) {
			return nil, fault.Field("paths", "%q and %q must both be absolute", m.Client, m.Local)
		}
		m = Mapping{path.Clean(m.Client), path.Clean(m.Local)}
		if seen[m.Client] {
			return nil, fault.Field("paths", "the client's %q is given twice", m.Client)
		}
		seen[m.Client], out = true, append(out, m)
	}
	return out, nil
}

func within(p, dir string) bool {
	_, ok := disk.Below(p, dir)
	return ok
}

// longest is the mapping that covers a path most closely on one of its sides.
func (b *Backend) longest(p string, side func(Mapping) string) (best Mapping, found bool) {
	for _, m := range b.o.Paths {
		if within(p, side(m)) && (!found || len(side(m)) > len(side(best))) {
			best, found = m, true
		}
	}
	return best, found
}

func clientSide(m Mapping) string { return m.Client }
func localSide(m Mapping) string  { return m.Local }

// local is a path of the client on this machine; "" if it has none here.
func (b *Backend) local(clientPath string) string {
	if !path.IsAbs(clientPath) {
		return ""
	}
	p := path.Clean(clientPath)
	if m, ok := b.longest(p, clientSide); ok {
		rest, _ := disk.Below(p, m.Client)
		return path.Join(m.Local, rest)
	}
	if _, ok := b.longest(p, localSide); ok {
		return "" // the client knows that directory by another name, so it means another one
	}
	return p
}

// MapPath turns a path of the client into a content root and a path below it. The longest configured prefix wins; no mapping is
// PATH_UNMAPPED.
func (b *Backend) MapPath(clientPath string) (backend.Location, error) {
	return disk.Locate(b.o.Roots, b.local(clientPath), clientPath)
}

// UnmapPath is the reverse.
func (b *Backend) UnmapPath(l backend.Location) (string, error) {
	r, err := disk.FindRoot(b.o.Roots, l.RootID)
	if err != nil {
		return "", err
	}
	if err := pathrule.CheckDir(l.Dir); err != nil {
		return "", err
	}
	local := path.Join(r.Dir.Dir(), l.Dir)
	p := local
	if m, ok := b.longest(local, localSide); ok {
		rest, _ := disk.Below(local, m.Local)
		p = path.Join(m.Client, rest)
	}
	if b.local(p) != local {
		return "", backend.Fail("PATH_UNMAPPED", "the torrent client has no path for %s: by the path map its %s is another directory", shown(local), shown(p)).
			With("path", shown(local))
	}
	return p, nil
}

// mappedTop is the highest directory in a content root that the client's path is mapped along with: what holds for it holds
// for the path.
func (b *Backend) mappedTop(clientPath string) (top string, at backend.Location, err error) {
	if at, err = b.MapPath(clientPath); err != nil {
		return "", at, err
	}
	top = path.Clean(clientPath)
	m, _ := b.longest(top, clientSide)
	for at.Dir != "" && top != m.Client {
		top, at.Dir = path.Dir(top), strings.TrimSuffix(strings.TrimSuffix(at.Dir, path.Base(at.Dir)), "/")
	}
	return top, at, nil
}
