package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Server is a server of a run's own.
type Server struct {
	dir   string
	cmd   *exec.Cmd
	ended chan error
	log   *os.File
}

const (
	benchServerStart = time.Minute
	benchServerStop  = time.Minute
)

// StartServer starts this binary as a server and returns when it is ready. The server owns dir: it is removed on failure and by Stop.
func StartServer(ctx context.Context, dir string) (_ *Server, err error) {
	s := &Server{dir: dir, ended: make(chan error, 1)}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Stop())
		}
	}()
	program, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find this program: %w", err)
	}
	if s.log, err = os.Create(filepath.Join(s.dir, "serve.log")); err != nil {
		return nil, err
	}
	out, in, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer func() { _ = in.Close() }()
	cmd := exec.Command(program, "serve", "--data-dir", s.dir, "--listen", "127.0.0.1:0", "--log-level", "warn")
	cmd.Env, cmd.Stdout, cmd.Stderr = []string{"PATH=" + os.Getenv("PATH")}, in, s.log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // an interrupt is ours to hand on
	if err := cmd.Start(); err != nil {
		_ = out.Close()
		return nil, fmt.Errorf("start a server: %w", err)
	}
	s.cmd = cmd
	go func() { s.ended <- cmd.Wait() }()
	_ = in.Close()
	ready := make(chan bool, 1)
	go func() {
		defer func() { _ = out.Close() }()
		lines := bufio.NewScanner(out)
		for lines.Scan() {
			if strings.HasPrefix(lines.Text(), "Signalbox is ready at ") {
				ready <- true
			}
		}
		_, _ = io.Copy(io.Discard, out)
		close(ready)
	}()
	timer := time.NewTimer(benchServerStart)
	defer timer.Stop()
	select {
	case up := <-ready:
		if !up {
			return nil, s.failed("it ended")
		}
	case <-timer.C:
		return nil, s.failed("it did not become ready")
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	return s, nil
}

// failed is an error with the end of the server's log.
func (s *Server) failed(what string) error {
	text, _ := os.ReadFile(s.log.Name())
	return fmt.Errorf("benchmark server: %s: %s", what, strings.TrimSpace(string(text[max(len(text)-500, 0):])))
}

// Stop ends the server and removes its directory.
func (s *Server) Stop() (err error) {
	if s.cmd != nil {
		_ = s.cmd.Process.Signal(syscall.SIGTERM)
		timer := time.NewTimer(benchServerStop)
		select {
		case err = <-s.ended:
		case <-timer.C:
			_ = s.cmd.Process.Kill()
			err = <-s.ended
		}
		timer.Stop()
		if err != nil {
			err = s.failed(err.Error())
		}
	}
	if s.log != nil {
		_ = s.log.Close()
	}
	return errors.Join(err, os.RemoveAll(s.dir))
}
