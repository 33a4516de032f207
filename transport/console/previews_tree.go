package console

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"signalbox/transport/api/shape"
)

const (
	plannedAtMost = 20_000 // entries of a plan that are summed up
	treeRows      = 250    // that one page shows; a folder beyond them is a link
)

// planTree is the files of a preview, from one folder down.
type planTree struct {
	Root    *planNode
	Top     string // URL of the whole tree, if this is a part
	Partial int    // entries that were summed up, if there are more
}

// planNode is a file, or a folder with the sums of all below it.
type planNode struct {
	Name, Path string
	File       *shape.PlannedFile // nil: a folder
	Files      int
	Bytes      uint64
	Warnings   int
	Children   []*planNode // those that are shown
	Hidden     int         // and how many are not
	URL        string      // of the tree that begins here, if that shows more
	Open       bool

	below map[string]*planNode
}

// Fate is what happens to a file.
func (n *planNode) Fate() string {
	return cmp.Or(plain(n.File.Change), map[string]string{"transfer": "to transfer", "present_at_target": "at the target", "synthesize": "recreated",
		"omit": "not requested"}[n.File.Action], n.File.Action)
}

func (v *visit) planTree(preview string) (*planTree, error) {
	folder := v.URL.Query().Get("folder")
	t := &planTree{Root: &planNode{Path: folder}}
	if folder != "" {
		t.Top = v.hereWith("folder", "")
	}
	for read, cursor := 0, ""; ; {
		var files shape.Page[shape.PlannedFile]
		q := shape.PreviewFilesQuery{Limit: 1000, Cursor: shape.IndexCursor(cursor)}
		if err := v.get(apiQuery(path("job-previews", preview, "files"), q), &files); err != nil {
			return nil, err
		}
		for i, f := range files.Items {
			if rest, ok := strings.CutPrefix(f.Path, folder); ok && rest != "" {
				t.Root.add(rest, &files.Items[i])
			}
		}
		if read += len(files.Items); files.NextCursor == nil {
			break
		} else if read >= plannedAtMost {
			t.Partial = read
			break
		}
		cursor = *files.NextCursor
	}
	t.Root.unfold(func(folder string) string { return v.hereWith("folder", folder) })
	return t, nil
}

// add puts an entry in, by its path below the node.
func (n *planNode) add(rest string, f *shape.PlannedFile) {
	isFolder := plain(f.Kind) == "directory"
	for {
		if !isFolder && f.Action != "omit" {
			n.Files, n.Bytes = n.Files+1, n.Bytes+f.Bytes
		}
		if f.Warning != nil {
			n.Warnings++
		}
		if rest == "" {
			return
		}
		name, deeper, inside := strings.Cut(rest, "/")
		if inside || isFolder {
			name += "/"
		}
		if n.below == nil {
			n.below = map[string]*planNode{}
		}
		if n.below[name] == nil {
			n.below[name] = &planNode{Name: name, Path: n.Path + name}
		}
		if n, rest = n.below[name], deeper; !inside && !isFolder {
			n.File = f
		}
	}
}

// unfold chooses the rows, level by level: first what has a warning, then the largest.
func (n *planNode) unfold(url func(folder string) string) {
	room := treeRows
	for next := []*planNode{n}; len(next) > 0; next = next[1:] {
		at := next[0]
		all := slices.SortedFunc(maps.Values(at.below), func(a, b *planNode) int {
			return cmp.Or(cmp.Compare(min(b.Warnings, 1), min(a.Warnings, 1)), cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name))
		})
		at.Children = all[:min(len(all), room)]
		if at.Hidden = len(all) - len(at.Children); at.Hidden > 0 && at != n {
			at.URL = url(at.Path)
		}
		for _, child := range at.Children {
			child.Open = len(all) == 1 || child.Warnings > 0
		}
		room, next = room-len(at.Children), append(next, at.Children...)
	}
}
