package cli

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"signalbox/appliance/config"
)

// The default data directory is relative, so only commands in the same working directory see it. For the others, its server leaves
// a pointer: a symbolic link to it in the user's state directory.

// makeOwnDir are the commands that create a data directory, besides those of keepDefaultDir. A running server's is never meant.
var makeOwnDir = []string{"recover", "demo", "bench"}

// pointerDir is "" if the environment names no home.
func (o *Options) pointerDir() string {
	state := o.Stdio.Getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(state) {
		state = filepath.Join(o.Stdio.Getenv("HOME"), ".local", "state")
	}
	if !filepath.IsAbs(state) {
		return ""
	}
	return filepath.Join(state, "signalbox", "servers")
}

// LeavePointer lets the user's commands find a ready server from any directory, and returns the function that ends this.
// The server works without a pointer, so a home that cannot be written is no error.
func (o *Options) LeavePointer(cfg *config.Config) (remove func()) {
	dir := o.pointerDir()
	if dir == "" || cfg.AdminSocketPath() != config.Default().AdminSocketPath() || cfg.DataDir != config.Default().DataDir || cfg.Rehearsal() {
		return func() {}
	}
	for _, link := range o.pointers() { // those of killed servers
		if _, err := follow(link); errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED) {
			_ = os.Remove(link)
		}
	}
	data := Absolute(cfg.DataDir)
	sum := sha256.Sum256([]byte(data))
	link := filepath.Join(dir, fmt.Sprintf("%x", sum[:8]))
	_ = os.MkdirAll(dir, 0o700)
	_ = os.Symlink(data, link)
	return func() { _ = os.Remove(link) }
}

// pointers leaves out those of other users, whose HOME sudo may have kept.
func (o *Options) pointers() (links []string) {
	dir := o.pointerDir()
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil {
			continue
		}
		if stat, ok := info.Sys().(*syscall.Stat_t); ok && int(stat.Uid) == os.Geteuid() {
			links = append(links, filepath.Join(dir, entry.Name()))
		}
	}
	return links
}

// follow returns the data directory of a pointer, and an error unless its server answers.
func follow(link string) (dir string, err error) {
	cfg := config.Default()
	if cfg.DataDir, err = os.Readlink(link); err != nil {
		return "", err
	}
	conn, err := net.DialTimeout("unix", cfg.AdminSocketPath(), time.Second)
	if err != nil {
		return "", err
	}
	return cfg.DataDir, conn.Close()
}

// RunningServers returns the data directories of the user's servers that have left a pointer and answer.
func (o *Options) RunningServers() (dirs []string) {
	for _, link := range o.pointers() {
		if dir, err := follow(link); err == nil {
			dirs = append(dirs, dir)
		}
	}
	slices.Sort(dirs)
	return dirs
}

// serverSearch is made once, so that all requests of a command go to the same server.
type serverSearch struct {
	once     sync.Once
	dirs     []string
	announce sync.Once
}

// serversElsewhere is RunningServers if nothing else says which server the command is meant for.
func (o *Options) serversElsewhere() []string {
	if !o.lacksServer() || slices.ContainsFunc(makeOwnDir, o.runs) || o.Given("config") || o.Service() != nil {
		return nil
	}
	o.search.once.Do(func() { o.search.dirs = o.RunningServers() })
	return o.search.dirs
}

// chosenDataDir is that of --data-dir or, on a terminal, of the only server that runs elsewhere. A script must name its server:
// nobody would see that it has reached another.
func (o *Options) chosenDataDir() string {
	if !o.Stdio.IsTerminal || !o.Stdio.InIsTerminal {
		return o.DataDir
	}
	dirs := o.serversElsewhere()
	if len(dirs) != 1 {
		return o.DataDir
	}
	o.search.announce.Do(func() { o.Out.Say("using the server in %s", dirs[0]) })
	return dirs[0]
}

// DataDirChoice is the flag for each of the directories.
func DataDirChoice(dirs []string) string {
	flags := make([]string, len(dirs))
	for i, dir := range dirs {
		flags[i] = "--data-dir " + ShellQuote(dir)
	}
	return Printable(strings.Join(flags, ", or "))
}
