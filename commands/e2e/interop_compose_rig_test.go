//go:build interop

package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/agentenv"

	"go.yaml.in/yaml/v3"
	"golang.org/x/sys/unix"
)

const composeDir = "../../deploy/compose"

// composeService has the keys of a service that composeStack knows; another one in the file fails the test.
type composeService struct {
	Image       string
	Build       struct{ Context, Dockerfile string }
	Command     []string
	Environment map[string]string
	GroupAdd    []string `yaml:"group_add"`
	Volumes     []string
	Ports       []string
	NetworkMode string                                `yaml:"network_mode"`
	DependsOn   map[string]struct{ Condition string } `yaml:"depends_on"`
	Healthcheck struct {
		Test        []string
		Interval    string
		StartPeriod string `yaml:"start_period"`
		Disable     bool
	}
	// Not followed: a service that needs a restart to come up fails the test.
	Restart         string
	StopGracePeriod string `yaml:"stop_grace_period"`

	image   *containerImage
	host    *host   // nil without a network
	root    string  // of its container; "" while there is none
	process *daemon // nil until it is started
}

// composeStack stands in for a container engine. A container is a process with a root directory, mounts, a user and a network
// namespace of its own.
type composeStack struct {
	*rig
	name     string
	services map[string]*composeService
	volumes  map[string]string // their directories; "" until a container asks for one
	started  []*composeService
	net      *network
	outside  *host  // the machine that ports are published on
	hosts    string // text of /etc/hosts
}

// newComposeStack reads the compose file and builds its images.
func newComposeStack(t *testing.T) *composeStack {
	s := &composeStack{rig: &rig{t: t, tools: findTools(t), dir: appliancetest.ShortDir(t)}, net: newNetwork(t, weather{}, 0)}
	var file struct {
		Name     string
		Services map[string]*composeService
		Volumes  map[string]struct{}
	}
	decoder := yaml.NewDecoder(strings.NewReader(s.read(filepath.Join(composeDir, "compose.yaml"))))
	decoder.KnownFields(true)
	if err := decoder.Decode(&file); err != nil {
		t.Fatal(err)
	}
	s.name, s.services, s.volumes = file.Name, file.Services, map[string]string{}
	for name := range file.Volumes {
		s.volumes[name] = ""
	}
	machine, _ := os.Hostname()
	s.outside, s.hosts = s.net.add("outside", "10.78.0.1", ""), "127.0.0.1 localhost "+machine+"\n"
	for n, name := range slices.Sorted(maps.Keys(s.services)) {
		c := s.services[name]
		if c.Build.Context != "" {
			c.image = s.buildImage(filepath.Join(composeDir, c.Build.Context), cmp.Or(c.Build.Dockerfile, "Dockerfile"))
		} else {
			c.image = s.baseImage(c.Image)
		}
		if c.NetworkMode != "none" {
			c.host = s.net.add(name, fmt.Sprintf("10.78.0.%d", n+2), "")
			s.hosts += fmt.Sprintln(c.host.current(), name)
		}
	}
	return s
}

// up starts what does not run, each service after those that it depends on.
func (s *composeStack) up() error {
	s.t.Helper()
	done := map[string]bool{}
	var start func(name string) error
	start = func(name string) error {
		c := s.services[name]
		if done[name] {
			return nil
		}
		done[name] = true
		for _, other := range slices.Sorted(maps.Keys(c.DependsOn)) {
			if err := start(other); err != nil {
				return err
			}
			if err := s.await(other, c.DependsOn[other].Condition); err != nil {
				return err
			}
		}
		if c.process == nil || c.ended() {
			s.create(c)
			command := c.Command
			if command == nil {
				command = c.image.cmd
			}
			line := s.inside(c, slices.Concat(c.image.entrypoint, command))
			c.process, s.started = s.startDaemon(name, line[0], nil, line[1:]...), append(s.started, c)
		}
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(s.services)) {
		if err := start(name); err != nil {
			return err
		}
	}
	return nil
}

func (c *composeService) ended() bool {
	select {
	case <-c.process.done:
		return true
	default:
		return false
	}
}

// await waits for a condition of depends_on.
func (s *composeStack) await(name, condition string) error {
	s.t.Helper()
	c := s.services[name]
	check := c.image.healthcheck
	if test := c.Healthcheck.Test; len(test) > 0 && test[0] == "CMD" {
		check = test[1:]
	}
	switch {
	case condition == "service_completed_successfully":
		s.eventually(name+" ends", func() (bool, any) { return c.ended(), nil })
		if c.process.cmd.ProcessState.Success() {
			return nil
		}
	case condition == "service_healthy" && check != nil && !c.Healthcheck.Disable:
		s.eventually(name+" is healthy", func() (bool, any) {
			out, err := s.exec(name, check...)
			return err == nil || c.ended(), fmt.Sprint(out, err)
		})
		if !c.ended() {
			return nil
		}
	default:
		s.t.Fatalf("cannot wait for %s of %s", condition, name)
	}
	return fmt.Errorf("%s: %s", name, c.process.cmd.ProcessState)
}

// down stops and removes the containers. The volumes stay.
func (s *composeStack) down() {
	for _, c := range slices.Backward(s.started) {
		if c.process != nil && !c.ended() {
			c.process.stop()
		}
		c.process, c.root = nil, ""
	}
	s.started = nil
}

// create makes the container, unless it is there. An empty volume takes owner, mode and content from the image's directory;
// where the image has none, it stays root's.
func (s *composeStack) create(c *composeService) {
	s.t.Helper()
	if c.root != "" {
		return
	}
	c.root = s.newDir("container")
	s.run("cp", "-alT", c.image.root, c.root)
	s.run("install", "-d", c.root+"/etc", c.root+"/proc")
	s.run("install", "-d", "-m", "1777", c.root+"/dev/shm")
	for name, text := range map[string]string{"/etc/hosts": s.hosts, "/dev/null": "", "/dev/urandom": ""} {
		if err := errors.Join(os.WriteFile(c.root+name, []byte(text), 0o644), os.Chmod(c.root+name, 0o644)); err != nil {
			s.t.Fatal(err)
		}
	}
	for _, dir := range c.image.borrowed {
		s.run("install", "-d", c.root+dir)
	}
	for _, mount := range c.Volumes {
		part := strings.Split(mount, ":")
		volume, declared := s.volumes[part[0]]
		if !declared {
			s.t.Fatalf("the volume of %s is not declared", mount)
		}
		if volume == "" {
			volume = s.newDir("volume")
			s.volumes[part[0]] = volume
		}
		if files, _ := os.ReadDir(volume); len(files) == 0 && exists(c.image.path(part[1])) {
			s.run("cp", "-aT", c.image.path(part[1]), volume)
		}
		s.run("install", "-d", c.root+part[1])
	}
}

// inside returns the command line that runs a command in the container. Its mounts exist for that process alone, so removing the
// test's directories cannot reach what is borrowed.
func (s *composeStack) inside(c *composeService, command []string) []string {
	script := "PATH=$PATH:/usr/sbin\n"
	mount := func(options, from, to string) {
		script += fmt.Sprintf("mount -o %s %s %s\n", options, agentenv.Quote(from), agentenv.Quote(c.root+to))
	}
	for _, path := range []string{"/proc", "/dev/null", "/dev/urandom"} {
		mount("rbind", path, path)
	}
	for _, dir := range c.image.borrowed {
		mount("bind,ro", dir, dir)
	}
	for _, volume := range c.Volumes {
		part := append(strings.Split(volume, ":"), "rw")
		mount("bind,"+part[2], s.volumes[part[0]], part[1])
	}
	script += "exec env -i"
	for _, variable := range c.image.env {
		script += " " + agentenv.Quote(variable)
	}
	for name, value := range c.Environment {
		script += " " + agentenv.Quote(name+"="+value)
	}
	script += fmt.Sprintf(` "$(command -v chroot)" --userspec=%s --groups=%s %s "$@"`, c.image.user, strings.Join(c.GroupAdd, ","), agentenv.Quote(c.root))
	if c.image.workdir != "/" {
		command = append([]string{"env", "--chdir=" + c.image.workdir}, command...)
	}
	line := []string{"unshare", "--net"}
	if c.host != nil {
		line = []string{s.net.ip, "netns", "exec", c.host.name, "unshare"}
	}
	return slices.Concat(line, []string{"--mount", "--propagation=private", "sh", "-ec", script, "sh"}, command)
}

// exec is `docker compose exec`; it returns stdout.
func (s *composeStack) exec(service string, command ...string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	line := s.inside(s.services[service], command)
	out, err := exec.CommandContext(ctx, line[0], line[1:]...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, exit.Stderr)
	}
	return strings.TrimSpace(string(out)), err
}

// dialPublished connects as a program on the engine's machine does, which reaches nothing but published ports.
func (s *composeStack) dialPublished(_ context.Context, _, address string) (net.Conn, error) {
	for _, c := range s.services {
		for _, published := range c.Ports {
			if port, ok := strings.CutPrefix(published, strings.Replace(address, "localhost:", "127.0.0.1:", 1)+":"); ok {
				return s.outside.dial(net.JoinHostPort(c.host.current().String(), port))
			}
		}
	}
	return nil, fmt.Errorf("%s is not published", address)
}

// dial connects from the host's namespace. A socket stays in the namespace of the thread that made it.
func (h *host) dial(address string) (net.Conn, error) {
	there, err := os.Open("/var/run/netns/" + h.name)
	if err != nil {
		return nil, err
	}
	defer there.Close()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	here, err := os.Open(fmt.Sprintf("/proc/self/task/%d/ns/net", unix.Gettid()))
	if err != nil {
		return nil, err
	}
	defer here.Close()
	if err := unix.Setns(int(there.Fd()), unix.CLONE_NEWNET); err != nil {
		return nil, err
	}
	defer func() {
		if err := unix.Setns(int(here.Fd()), unix.CLONE_NEWNET); err != nil {
			panic(err) // other tests would go on in the wrong network
		}
	}()
	return net.DialTimeout("tcp", address, patience)
}
