package roomrunner

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"
)

const (
	// outputGrace lets a filter such as tee finish after the program has exited. A background process that keeps the output
	// open delays the reply by no more than this.
	outputGrace = 500 * time.Millisecond
	maxPipeSize = 1 << 20 // bytes
)

// streams are a program's standard input, output and error. Background processes may inherit them and outlive the run.
type streams struct {
	theirs, ours [3]*os.File
	copied       chan error
}

func openStreams(stdin string, stdout, stderr io.Writer) (*streams, error) {
	s := &streams{copied: make(chan error, 2)}
	var errs [3]error
	s.theirs[0], s.ours[0], errs[0] = os.Pipe()
	s.ours[1], s.theirs[1], errs[1] = os.Pipe()
	s.ours[2], s.theirs[2], errs[2] = os.Pipe()
	if err := errors.Join(errs[:]...); err != nil {
		closeFiles(s.theirs[:]...)
		closeFiles(s.ours[:]...)
		return nil, err
	}
	go func() {
		_, _ = io.WriteString(s.ours[0], stdin) // A program does not have to read its input.
		closeFiles(s.ours[0])
	}()
	go func() { s.copied <- copyOutput(stdout, s.ours[1]) }()
	go func() { s.copied <- copyOutput(stderr, s.ours[2]) }()
	return s, nil
}

// close collects the rest of the output once the program has exited.
func (s *streams) close() error {
	closeFiles(s.theirs[:]...)
	defer closeFiles(s.ours[:]...)
	deadline := time.Now().Add(outputGrace)
	_ = s.ours[1].SetReadDeadline(deadline)
	_ = s.ours[2].SetReadDeadline(deadline)
	return errors.Join(<-s.copied, <-s.copied)
}

// copyOutput copies until the last writer closes the pipe, or until the pipe's deadline.
func copyOutput(to io.Writer, pipe *os.File) error {
	if _, err := io.Copy(to, pipe); !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	if err := copyBuffered(to, pipe); err != nil {
		return err
	}
	return discardRest(pipe)
}

// copyBuffered takes what the pipe holds without waiting, because on a busy machine the deadline can pass before that is read.
func copyBuffered(to io.Writer, pipe *os.File) error {
	raw, err := pipe.SyscallConn()
	if err != nil {
		return err
	}
	buffer := make([]byte, maxPipeSize)
	return raw.Control(func(fd uintptr) {
		if n, _ := syscall.Read(int(fd), buffer); n > 0 {
			_, _ = to.Write(buffer[:n])
		}
	})
}

// discardRest keeps a background process from dying of SIGPIPE when it next prints. The reader is a process, so that it lasts as
// long as the writers do, even if the runner exits.
func discardRest(pipe *os.File) error {
	cat := exec.Command("/bin/sh", "-c", "command -p cat")
	cat.Stdin = pipe
	cat.Dir = "/"
	cat.Env = []string{} // The runner's environment may hold the agent's key.
	cat.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cat.Start(); err != nil {
		return err
	}
	go func() { _ = cat.Wait() }()
	return nil
}
