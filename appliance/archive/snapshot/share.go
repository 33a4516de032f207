package snapshot

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
)

// neighbours is who else has files in a root. A named backup claims a path in a file of its own before it puts anything there, and
// gives it up when it has taken all away. A claim is a name at the top, unless that is a directory with claims of others.
type neighbours struct {
	others   pathSet // their claims
	occupied func(path string) bool
}

var errTaken = errors.New("a torrent or another backup has this path")

func (n neighbours) isTaken(path string) bool {
	return n.others[path] || n.occupied != nil && n.occupied(path)
}

// isShared reports a directory that holds claims of others, or the root of a named backup. It keeps its attributes.
func (n neighbours) isShared(path string) bool {
	_, above := n.others[path]
	return above
}

func (d destination) readClaims() (pathSet, error) {
	text, err := d.disk.ReadFile(d.claimsFile, maxRecordBytes)
	claims := pathSet{}
	for line := range strings.Lines(string(text)) {
		claims.add(strings.TrimSuffix(line, "\n"))
	}
	return claims, beneath.IgnoreNotFound(err)
}

// shownPaths returns the paths that the plain copy has.
func (d destination) shownPaths(ctx context.Context) (pathSet, error) {
	if d.name != "" {
		return d.readClaims()
	}
	s := &session{destination: d, forest: newForest(ctx, d.disk, d.treesDir)}
	s.forest.tolerate = s.noteDamage
	if err := s.findNewest(); err != nil {
		return nil, err
	}
	v, err := s.wholeView(s.newest)
	if err != nil {
		return nil, err
	}
	return s.forest.topNames(v.tree)
}

func (f *forest) topNames(tree Hash) (pathSet, error) {
	names := pathSet{}
	return names, f.compare("", Hash{}, tree, func(name string, _, _ *Entry) error {
		names.add(name)
		return nil
	})
}

// Shown returns the names at the top of a root in which a backup's plain copy has files, also evicted ones, in order.
func Shown(ctx context.Context, root *beneath.Root, name string) ([]string, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	paths, err := newDestination(root, name).shownPaths(ctx)
	maps.DeleteFunc(paths, func(path string, _ bool) bool { return path == "" || strings.Contains(path, "/") })
	return slices.Sorted(maps.Keys(paths)), err
}

func (s *session) meetNeighbours() error {
	names, err := Names(s.root)
	if err != nil {
		return err
	}
	s.neighbours, s.claims = neighbours{pathSet{}, s.backup.Occupied}, pathSet{"": true}
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return name == s.name }) {
		theirs, err := newDestination(s.root, name).shownPaths(s.ctx)
		if err != nil {
			return err
		}
		maps.Copy(s.others, theirs)
	}
	if s.name != "" {
		s.others[""] = false
		s.claims, err = s.readClaims()
	}
	return err
}

// yield takes the paths of others out of a view, and notes the claims that the rest needs.
func (s *session) yield(v *view, disk *pb.FilesystemProfile) (err error) {
	if len(s.others) == 0 && s.occupied == nil {
		return nil
	}
	folded := pathSet{}
	for path, isClaim := range s.others {
		folded[pathrule.Fold(path, disk)] = isClaim
	}
	var free func(dir string, tree Hash, isShared bool) (Hash, error)
	free = func(dir string, tree Hash, isShared bool) (Hash, error) {
		return s.forest.merge(dir, tree, Hash{}, func(path string, e, _ *Entry) (*Entry, error) {
			theirs, above := folded[pathrule.Fold(path, disk)]
			if theirs || above && !(e.isDir() && s.isShared(path)) || s.isTaken(path) {
				return nil, v.taken.note(path, errTaken)
			}
			if isShared && !above {
				v.claims.add(path)
			}
			if !e.isDir() {
				return e, nil
			}
			below, err := free(path, e.Hash, above)
			return withTree(e, below), err
		})
	}
	v.tree, err = free("", v.tree, true)
	return err
}

// claimFor returns the view of a snapshot, whose paths are ours from now on.
func (s *session) claimFor(newest *Snapshot) (view, error) {
	v, err := s.viewOf(newest)
	if err != nil {
		return v, err
	}
	return v, s.claim(v.claims, true)
}

// claim writes the paths that are ours. With keep, the earlier ones stay so.
func (s *session) claim(paths pathSet, keep bool) error {
	claims := maps.Clone(paths)
	for path, isClaim := range s.claims {
		if isClaim && keep {
			claims.add(path)
		}
	}
	if s.name == "" || maps.Equal(claims, s.claims) {
		return nil
	}
	var text []byte
	for _, path := range slices.Sorted(maps.Keys(claims)) {
		if claims[path] {
			text = append(append(text, path...), '\n')
		}
	}
	s.claims = claims
	return s.publish(s.claimsFile, text)
}

// refuseTaken fails with errTaken if anything below a directory on the disk is another's.
func (w *workdir) refuseTaken(dir string) error {
	return w.root.ReadDir(dir, func(e beneath.Entry) error {
		if path := join(dir, e.Name); w.isTaken(path) {
			return errTaken
		} else if e.Type.IsDir() {
			return w.refuseTaken(path)
		}
		return nil
	})
}
