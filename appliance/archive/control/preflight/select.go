package preflight

import (
	"encoding/hex"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/kit/fault"
)

// MaxPatterns is the most patterns of one request.
const MaxPatterns = 100

// validPatterns checks the patterns of a request. They are those of path.Match, over the whole path of a file as its tree
// names it, or over what follows the resource's own directory; "**" stands for any number of directories, also none.
func validPatterns(list []string) error {
	if len(list) > MaxPatterns {
		return fault.Field("files", "at most %d patterns, got %d", MaxPatterns, len(list))
	}
	for _, p := range list {
		if p == "" || len(p) > 4096 {
			return fault.Field("files", "a pattern has 1 to 4096 bytes")
		}
		for part := range strings.SplitSeq(p, "/") {
			if _, err := path.Match(part, ""); err != nil {
				return fault.Field("files", "%q is not a valid pattern", p)
			}
		}
	}
	return nil
}

// fits reports whether the pattern fits the whole path, or the path below the resource's own directory.
func fits(pattern, name []string) bool {
	return folder.Matches(pattern, name) || len(name) > 1 && folder.Matches(pattern, name[1:])
}

// Choice is how the operator chose files. The zero value takes everything.
type Choice struct {
	ByIndex  bool
	patterns [][]string
}

func (c Choice) everything() bool { return !c.ByIndex && len(c.patterns) == 0 }

// covers reports whether the operator meant a path that cannot be requested.
func (c Choice) covers(path string) bool {
	name := splitName(path)
	return c.everything() || slices.ContainsFunc(c.patterns, func(p []string) bool { return fits(p, name) })
}

func splitName(spelled string) []string { return strings.Split(pathrule.Raw(spelled), "/") }

var escape = regexp.MustCompile(`\\x[0-9a-f]{2}|\\.`)

// splitPatterns splits patterns at slashes. In them as in a path, \xNN stands for one byte.
func splitPatterns(patterns []string) [][]string {
	split := make([][]string, len(patterns))
	for i, p := range patterns {
		split[i] = strings.Split(escape.ReplaceAllStringFunc(p, func(e string) string {
			if b, _ := hex.DecodeString(e[2:]); len(b) == 1 {
				return `\` + string(b)
			}
			return e
		}), "/")
	}
	return split
}

// choose resolves what is requested: the set that was named, the files that fit a pattern, or every selected file. Padding
// is never among the files that a pattern or the default chooses, and symbolic links only with links. A pattern that fits no
// file is an error: it was meant to.
func choose(t *Tree, named *pb.IndexSet, patterns []string) (archive.IndexSet, *pb.ErrorDetail) {
	if named != nil {
		set, err := archive.ReadIndexSet("requested", named)
		if err != nil {
			return set, failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "", err.Error())
		}
		return set, nil
	}
	split, used := splitPatterns(patterns), make([]bool, len(patterns))
	var list []uint32
	for f := range t.entries {
		link := f.Kind == kindSymlink && f.Present == pb.DiskPresence_DISK_PRESENCE_FINAL_NAME
		if f.Kind != kindRegular && f.Kind != kindUncarried && !link {
			continue
		}
		want := len(patterns) == 0 && f.Selected
		if len(patterns) > 0 {
			name := splitName(f.Path)
			database, isCompanion := folder.DatabaseOf(f.Path)
			for j := range split {
				if fits(split[j], name) || isCompanion && t.plain() && fits(split[j], splitName(database)) {
					want, used[j] = true, true
				}
			}
		}
		if want && f.Kind != kindUncarried {
			list = append(list, f.Index)
		}
	}
	for i, ok := range used {
		if !ok {
			return archive.IndexSet{}, failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "check the paths of the tree",
				fmt.Sprintf("the pattern %s matches no file", quote(patterns[i])), "pattern", patterns[i])
		}
	}
	return archive.Indices(list...), nil
}
