package batch

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/kit/fault"
)

// Selection chooses resources of a daemon: those that fit one entry of every list that is not empty.
type Selection struct {
	All        bool     `json:"all,omitempty"`
	Labels     []string `json:"labels,omitempty"`
	Categories []string `json:"categories,omitempty"`
	// Paths begin with the id of a content root, and choose what lies there or below. * stands for any part of one name.
	Paths []string `json:"paths,omitempty"`
	// Trackers are hosts, each of which also stands for its subdomains.
	Trackers []string `json:"trackers,omitempty"`
	// Exclude leaves resources out: by a path as in Paths or, without a slash, by their name or that of a directory above them.
	Exclude []string `json:"exclude,omitempty"`
	// Names are the lines of a list: names, ids, infohashes or paths.
	Names []string `json:"names,omitempty"`
}

// Validate refuses a selection that says nothing, so that a forgotten flag never means everything.
func (s Selection) Validate() error {
	switch some := len(s.Labels)+len(s.Categories)+len(s.Paths)+len(s.Trackers)+len(s.Names) > 0; {
	case !some && !s.All:
		return fault.Field("select", "needs labels, categories, paths, trackers, names or all")
	case some && s.All:
		return fault.Field("select.all", "excludes labels, categories, paths, trackers and names")
	}
	for i, list := range [][]string{s.Labels, s.Categories, s.Paths, s.Exclude} {
		if slices.ContainsFunc(list, func(t string) bool { return t == "" || len(t) > pathrule.MaxPath }) {
			return fault.Field("select."+[]string{"labels", "categories", "paths", "exclude"}[i], "each has 1 to %d bytes", pathrule.MaxPath)
		}
	}
	if slices.ContainsFunc(s.Trackers, func(host string) bool { return host == "" || host != archive.TrackerHost(host) }) {
		return fault.Field("select.trackers", "each must be a host such as tracker.example.org") // not quoted: it may hold a passkey
	}
	if i := slices.IndexFunc(s.Exclude, malformed); i >= 0 {
		return fault.Field("select.exclude", "must be a name such as *sample*, or a path such as media/tmp that begins with the id of a content root; got %q",
			s.Exclude[i])
	}
	for _, p := range s.Paths {
		if malformed(p) {
			return fault.Field("select.paths", "must be the id of a content root and directories below it, such as media/finished; got %q", p)
		}
	}
	return nil
}

func malformed(pattern string) bool {
	return slices.ContainsFunc(archive.Segments(pattern), func(name string) bool { return name == "" || name == "." || name == ".." })
}

// PathOf is where a resource lies: its root, its directory and its name.
func PathOf(r *pb.ResourceSummary) string {
	return path.Join(r.GetContentRootId(), r.GetRelativeDir(), inventory.NameOf(r))
}

// Fits reports whether the resource fits all but the names. A torrent whose content is in no root fits nothing.
func (s Selection) Fits(r *pb.ResourceSummary) bool {
	return r.GetContentRootId() != "" && s.FitsTorrent(r) &&
		(len(s.Paths) == 0 || archive.Below(PathOf(r), s.Paths...)) && !s.Excludes(r) && (!copies.IsLitter(r) && !copies.IsSideRestore(r) || s.names(r))
}

// names reports a resource that the selection chooses by its own name, as system litter and a restore beside a folder must be.
func (s Selection) names(r *pb.ResourceSummary) bool {
	return len(s.Names) > 0 || slices.ContainsFunc(s.Paths, func(p string) bool { return path.Base(p) == inventory.NameOf(r) })
}

// Excludes reports whether a pattern leaves the resource out, even of the group of one that is chosen.
func (s Selection) Excludes(r *pb.ResourceSummary) bool {
	return slices.ContainsFunc(s.Exclude, func(pattern string) bool { return excludes(pattern, r) })
}

func excludes(pattern string, r *pb.ResourceSummary) bool {
	have, want := archive.Segments(PathOf(r)), archive.Segments(pattern)
	if len(want) > 1 {
		return archive.MatchesPrefix(have, want)
	}
	return slices.ContainsFunc(have, func(name string) bool { return archive.MatchesPrefix([]string{name}, want) })
}

func (s Selection) fitsTracker(host string) bool {
	return slices.ContainsFunc(s.Trackers, func(t string) bool { return host == t || strings.HasSuffix(host, "."+t) })
}

// FitsTorrent looks at labels, category and trackers alone.
func (s Selection) FitsTorrent(r *pb.ResourceSummary) bool {
	return (len(s.Labels) == 0 || slices.ContainsFunc(s.Labels, func(l string) bool { return slices.Contains(r.GetLabels(), l) })) &&
		(len(s.Categories) == 0 || slices.Contains(s.Categories, r.GetCategory())) &&
		(len(s.Trackers) == 0 || slices.ContainsFunc(r.GetTrackers(), s.fitsTracker))
}

// String says what is chosen: "label done, under media/tv".
func (s Selection) String() string {
	var parts []string
	for i, list := range [][]string{s.Labels, s.Categories, s.Trackers, s.Paths} {
		if len(list) > 0 {
			parts = append(parts, []string{"label ", "category ", "tracker ", "under "}[i]+strings.Join(list, " or "))
		}
	}
	switch {
	case len(s.Names) > 0:
		parts = append(parts, "a list of names")
	case s.All:
		parts = []string{"all"}
	}
	if len(s.Exclude) > 0 {
		parts = append(parts, "except "+strings.Join(s.Exclude, " and "))
	}
	return strings.Join(parts, ", ")
}

// choice is a chosen resource, or a line of the list that names none or several.
type choice struct {
	resource *pb.ResourceSummary
	line     string
	several  string // their paths
}

// choose keeps the order of the names, or else that of the resources.
func (s Selection) choose(all []*pb.ResourceSummary) (out []choice) {
	if len(s.Names) == 0 {
		for _, r := range all {
			if s.Fits(r) {
				out = append(out, choice{resource: r})
			}
		}
		return out
	}
	index, seen := indexNames(all), map[choice]bool{}
	for _, line := range s.Names {
		found := index.find(line)
		c := choice{line: strings.TrimSpace(line)}
		if len(found) > 0 {
			if found = slices.DeleteFunc(slices.Clone(found), func(r *pb.ResourceSummary) bool {
				return r.GetContentRootId() != "" && !s.Fits(r)
			}); len(found) == 0 {
				continue
			}
		}
		switch {
		case len(found) == 1:
			c = choice{resource: found[0]}
		case len(found) > 1:
			c.several = fmt.Sprintf("%s and %s", PathOf(found[0]), PathOf(found[1]))
		case c.line == "" || c.line[0] == '#':
			continue
		}
		if !seen[c] {
			seen[c], out = true, append(out, c)
		}
	}
	return out
}

// nameIndex finds resources by what a line may say. Its keys are in normal form C, since macOS lists names in form D.
type nameIndex struct {
	whole      map[string][]*pb.ResourceSummary
	places     map[string][]*pb.ResourceSummary // by the path with the root's id, and without
	keys       map[string][]*pb.ResourceSummary
	categories map[string][]*pb.ResourceSummary // by CATEGORY/NAME
}

func indexNames(all []*pb.ResourceSummary) nameIndex {
	type index = map[string][]*pb.ResourceSummary
	x := nameIndex{index{}, index{}, index{}, index{}}
	for _, r := range all {
		add := func(m map[string][]*pb.ResourceSummary, keys ...string) {
			for _, key := range keys {
				if key = norm.NFC.String(key); key != "" && (len(m[key]) == 0 || m[key][len(m[key])-1] != r) {
					m[key] = append(m[key], r)
				}
			}
		}
		id, name := r.GetResource().GetIdentity(), inventory.NameOf(r)
		add(x.whole, name, r.GetResource().GetResourceId())
		add(x.keys, copies.KeySpellings(id)...)
		if r.GetCategory() != "" {
			add(x.categories, r.GetCategory()+"/"+name)
		}
		add(x.places, PathOf(r), path.Join(r.GetRelativeDir(), name))
	}
	return x
}

// find takes the line as it stands before it takes anything away, for a name may have spaces and quotes at its ends.
func (x nameIndex) find(line string) []*pb.ResourceSummary {
	line = norm.NFC.String(line)
	bare := bareName(line)
	for _, form := range []string{line, pathrule.Spell(line), strings.TrimSpace(line), bare, pathrule.Spell(bare)} {
		if found := x.whole[form]; found != nil {
			return found
		}
		if found := x.places[form]; found != nil {
			return found
		}
	}
	if found := slices.Concat(x.keys[strings.ToLower(bare)], x.categories[bare]); len(found) > 0 {
		return found
	}
	// Control does not know where roots are mounted, so of an absolute path the longest end counts that is a place.
	rest := strings.ReplaceAll(bare, `\`, "/")
	absolute := strings.HasPrefix(rest, "/") || strings.HasPrefix(rest, "~/") || len(rest) > 2 && rest[1:3] == ":/"
	for absolute && x.places[rest] == nil {
		_, rest, absolute = strings.Cut(rest, "/")
	}
	return x.places[rest]
}

// bareName takes away what ls, find, a spreadsheet or "Copy as path" put around a name.
func bareName(line string) string {
	line = strings.TrimSpace(line)
	if n := len(line); n > 2 && (line[0] == '"' || line[0] == '\'') && line[n-1] == line[0] {
		line = strings.NewReplacer(`""`, `"`, `'\''`, `'`).Replace(line[1 : n-1])
	}
	return strings.TrimRight(strings.TrimPrefix(strings.TrimPrefix(line, "./"), `.\`), `/\`)
}
