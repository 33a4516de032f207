package rsync

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"
)

// environment leaves out what would change the programs' ways: an agent, RSYNC_RSH, ~/.popt, the language of messages.
func environment() []string { return []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C"} }

// run runs rsync in the directory until it ends, and returns the end of what it and ssh complained of.
func run(ctx context.Context, dir string, lock *os.File, args []string, input string, progress func(string)) (said string, err error) {
	var complaints lastBytes
	cmd := exec.CommandContext(ctx, "rsync", args...)
	cmd.Dir, cmd.Env, cmd.ExtraFiles = dir, environment(), []*os.File{lock}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &progressReader{tell: progress}, &complaints
	// If the daemon is killed, rsync gets a signal that it can catch: it then ends ssh and its own second process.
	cmd.SysProcAttr = childAttributes()
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = 10 * time.Second
	runtime.LockOSThread() // that signal comes when the thread ends that started the process
	defer runtime.UnlockOSThread()
	err = cmd.Run()
	return string(complaints), err
}

// lastBytes keeps the end of what is written: the far side can write without end.
type lastBytes []byte

func (b *lastBytes) Write(p []byte) (int, error) {
	const keep = 8 << 10
	if *b = append(*b, p...); len(*b) > keep {
		*b = append((*b)[:0], (*b)[len(*b)-keep:]...)
	}
	return len(p), nil
}

// fileMark begins the line with which rsync announces a file.
const fileMark = "file:"

// progressReader reads rsync's output: the name of a file, then lines about its progress.
type progressReader struct {
	tell func(name string)
	file string
	rest []byte
}

func (r *progressReader) Write(p []byte) (int, error) {
	r.rest = append(r.rest, p...)
	for {
		end := bytes.IndexAny(r.rest, "\r\n")
		if end < 0 {
			break
		}
		r.line(string(r.rest[:end]))
		r.rest = r.rest[end+1:]
	}
	if len(r.rest) > 8<<10 {
		r.rest = nil
	}
	return len(p), nil
}

func (r *progressReader) line(text string) {
	if name, ok := strings.CutPrefix(text, fileMark); ok {
		r.file = name
	}
	if r.tell != nil && r.file != "" {
		r.tell(r.file)
	}
}
