//go:build interop

package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// containerImage is what an engine would make of a Dockerfile. This machine's programs stand in for those of a base image.
type containerImage struct {
	root                         string   // directory with its files
	borrowed                     []string // directories of this machine that it sees, read-only
	user, workdir                string
	env                          []string
	entrypoint, cmd, healthcheck []string
}

// baseImage is what the image of that name brings along.
func (s *composeStack) baseImage(name string) *containerImage {
	s.t.Helper()
	const path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	i := &containerImage{root: s.newDir("image"), user: "0:0", workdir: "/", env: []string{"PATH=" + path}}
	switch repository, _, _ := strings.Cut(name, ":"); repository {
	case "scratch", "golang":
		return i
	case "redis":
		i.user, i.workdir = "999:999", "/data" // its entrypoint changes to that user
		s.run("install", "-d", "-o", "999", "-g", "999", i.root+"/data")
	case "python":
		venv := filepath.Dir(filepath.Dir(s.tools.python))
		i.borrowed = []string{venv, s.run(s.tools.python, "-c", "import sys; print(sys.base_prefix)")}
		i.env = []string{"PATH=" + venv + "/bin:" + path, "LANG=C.UTF-8", "PYTHONTZPATH=/usr/share/zoneinfo"}
	default:
		s.t.Fatalf("nothing stands in for the image %s", name)
	}
	for _, dir := range []string{"/usr", "/bin", "/sbin", "/lib", "/lib64"} {
		if exists(dir) && !slices.Contains(i.borrowed, dir) {
			i.borrowed = append(i.borrowed, dir)
		}
	}
	s.run("install", "-d", "-m", "1777", i.root+"/tmp")
	s.run("install", "-D", "-m", "644", "-t", i.root+"/etc", "/etc/passwd", "/etc/group")
	return i
}

// buildImage follows a Dockerfile. An instruction that it cannot follow fails the test.
func (s *composeStack) buildImage(context, dockerfile string) (i *containerImage) {
	s.t.Helper()
	stages, compiles := map[string]*containerImage{}, false
	for line := range strings.Lines(strings.ReplaceAll(s.read(filepath.Join(context, dockerfile)), "\\\n", " ")) {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		flags, args := map[string]string{}, words[1:]
		for ; strings.HasPrefix(args[0], "--"); args = args[1:] {
			name, value, _ := strings.Cut(args[0], "=")
			flags[name] = value
		}
		list := func() (list []string) {
			if err := json.Unmarshal([]byte(line[max(strings.Index(line, "["), 0):]), &list); err != nil {
				s.t.Fatalf("%s: %v", line, err)
			}
			return list
		}
		switch words[0] {
		case "FROM":
			i, compiles = s.baseImage(args[0]), strings.HasPrefix(args[0], "golang:")
			stages[args[len(args)-1]] = i
		case "WORKDIR":
			i.workdir = args[0]
			s.run("install", "-d", i.path(args[0]))
		case "COPY":
			if stage := stages[flags["--from"]]; stage != nil {
				s.copyInto(i, stage.root, args, flags)
			} else if !compiles { // the tested binary is built from the same tree
				s.copyInto(i, context, args, flags)
			}
		case "RUN":
			for command := range strings.SplitSeq(strings.Join(args, " "), "&&") {
				s.runInBuild(i, strings.Fields(command))
			}
		case "USER":
			i.user = args[0]
		case "ENV":
			i.env = append(i.env, args...)
		case "ENTRYPOINT":
			i.entrypoint = list()
		case "CMD":
			i.cmd = list()
		case "HEALTHCHECK":
			i.healthcheck = list()
		case "ARG", "EXPOSE", "LABEL", "STOPSIGNAL", "VOLUME":
		default:
			s.t.Fatalf("cannot follow %s", line)
		}
	}
	return i
}

// path is where this machine has a file of the image.
func (i *containerImage) path(name string) string {
	if filepath.IsAbs(name) {
		return filepath.Join(i.root, name)
	}
	return filepath.Join(i.root, i.workdir, name)
}

// copyInto is COPY, which gives the files to root unless it is told otherwise.
func (s *composeStack) copyInto(i *containerImage, from string, args []string, flags map[string]string) {
	s.t.Helper()
	for _, name := range args[:len(args)-1] {
		source, target := filepath.Join(from, name), i.path(args[len(args)-1])
		if info, err := os.Stat(source); err != nil {
			s.t.Fatal(err)
		} else if into, err := os.Stat(target); err == nil && into.IsDir() && !info.IsDir() {
			target = filepath.Join(target, filepath.Base(name))
		}
		s.run("install", "-d", filepath.Dir(target))
		s.run("cp", "-aT", source, target)
		owner := "0:0"
		if given := flags["--chown"]; given != "" {
			owner = given
		}
		s.run("chown", "-R", owner, target)
		if mode := flags["--chmod"]; mode != "" {
			s.run("chmod", "-R", mode, target)
		}
	}
}

// runInBuild is one command of a RUN.
func (s *composeStack) runInBuild(i *containerImage, words []string) {
	s.t.Helper()
	after := func(flag string) string { return i.path(words[slices.Index(words, flag)+1]) }
	switch command := strings.Join(words, " "); {
	case command == "go mod download":
	case strings.Contains(command, "go build "):
		s.run("install", "-D", s.tools.binary, after("-o"))
	case strings.HasPrefix(command, "go run "):
		s.run("go", "run", "-C", "../..", words[2], i.path(words[3]))
	case strings.HasPrefix(command, "install -d "):
		for n, word := range words {
			if filepath.IsAbs(word) {
				words[n] = i.path(word)
			}
		}
		s.run(words...)
	case strings.HasPrefix(command, "pip install "):
		installed := strings.Fields(s.read(filepath.Join(s.tools.source, "requirements.txt")))
		for wanted := range strings.FieldsSeq(s.read(after("--requirement"))) {
			if !slices.Contains(installed, wanted) {
				s.t.Fatalf("the image asks for %s, which testdata/interop/requirements.txt does not", wanted)
			}
		}
	default:
		s.t.Fatalf("cannot follow RUN %s", command)
	}
}

// run runs a program of this machine that must succeed.
func (s *composeStack) run(command ...string) string {
	s.t.Helper()
	out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v: %s", strings.Join(command, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

func (s *composeStack) read(path string) string {
	s.t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		s.t.Fatal(err)
	}
	return string(content)
}

// newDir makes a directory as an engine does: root's, and open to all.
func (s *composeStack) newDir(kind string) string {
	s.t.Helper()
	dir, err := os.MkdirTemp(s.dir, kind)
	if err == nil {
		err = os.Chmod(dir, 0o755)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return dir
}
