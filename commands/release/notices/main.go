// Notices writes the licences of all that the binary contains into a file: Go's, those of the linked modules and those of embedded
// assets. Run it at the top of the source tree. It is a tool of the build and no part of the binary.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// platforms link slightly different packages. One file covers them all.
var platforms = []string{"linux/amd64", "linux/arm64", "linux/arm", "darwin/amd64", "darwin/arm64"}

var noticeName = regexp.MustCompile(`^(?i:(un)?licen[cs]e|copying|copyright|notice|patents)([-.].*)?$|\.LICENSE$`)

// linked is a package as `go list` describes it. Those of the standard library have no Module.
type linked struct {
	Dir, Root  string
	EmbedFiles []string
	Module     *module
}

type module struct {
	Path, Version, Dir string
	Main               bool
}

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: notices FILE")
		os.Exit(2)
	}
	if err := write(os.Args[1], platforms); err != nil {
		fmt.Fprintln(os.Stderr, "notices:", err)
		os.Exit(1)
	}
}

func write(out string, platforms []string) error {
	packages, err := list(platforms)
	if err != nil {
		return err
	}
	files, err := collect(packages)
	if err != nil {
		return err
	}
	text := []byte("Signalbox contains the following third-party software. These terms apply to it, not to Signalbox itself.\n")
	for _, title := range slices.Sorted(maps.Keys(files)) {
		content, err := os.ReadFile(files[title])
		if err != nil {
			return err
		}
		text = fmt.Appendf(text, "\n%s\n%s\n%[1]s\n\n%[3]s\n", strings.Repeat("=", 80), title, bytes.TrimRight(content, "\n"))
	}
	return os.WriteFile(out, text, 0o644)
}

func list(platforms []string) (packages []linked, err error) {
	for _, platform := range platforms {
		cmd := exec.Command("go", "list", "-buildvcs=false", "-deps", "-json=Dir,Root,EmbedFiles,Module", ".")
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+path.Dir(platform), "GOARCH="+path.Base(platform))
		cmd.Stderr = os.Stderr
		out, err := cmd.Output()
		for d := json.NewDecoder(bytes.NewReader(out)); err == nil && d.More(); {
			packages = append(packages, linked{})
			err = d.Decode(&packages[len(packages)-1])
		}
		if err != nil {
			return nil, fmt.Errorf("go list for %s: %w", platform, err)
		}
	}
	return packages, nil
}

// notices holds the paths of licence files by their titles.
type notices map[string]string

func collect(packages []linked) (notices, error) {
	files := notices{}
	var goroot, goModule string
	for _, p := range packages {
		switch m := p.Module; {
		case m == nil:
			goroot = p.Root
		case m.Main:
			for _, name := range p.EmbedFiles {
				if noticeName.MatchString(path.Base(name)) {
					files["Embedded asset: "+name] = filepath.Join(p.Dir, name)
				}
			}
		case !files.add(m.Path+" "+m.Version, m.Dir, p.Dir):
			return nil, fmt.Errorf("%s has no licence file in %s", m.Path, m.Dir)
		case m.Path == "golang.org/x/sys":
			goModule = m.Dir
		}
	}
	// Debian and Homebrew move the licence out of GOROOT. The Go project's modules carry the same one.
	files.add("Go", goModule, goModule)
	files.add("Go", goroot, goroot)
	if files["Go: LICENSE"] == "" {
		return nil, fmt.Errorf("found no LICENSE of Go in %s", goroot)
	}
	return files, nil
}

// add takes the licence files from dir up to root: code that a module has borrowed keeps its own in a subdirectory.
func (n notices) add(owner, root, dir string) (found bool) {
	for ; root != "" && strings.HasPrefix(dir, root); dir = filepath.Dir(dir) {
		entries, _ := os.ReadDir(dir) // go list has just read it
		for _, e := range entries {
			if file := filepath.Join(dir, e.Name()); !e.IsDir() && noticeName.MatchString(e.Name()) && filepath.Ext(file) != ".go" {
				n[owner+": "+file[len(root)+1:]], found = file, true
			}
		}
	}
	return found
}
