package commands

import (
	"bytes"
	"context"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"signalbox/commands/cli"
)

// watched is an output that a test can wait on.
type watched struct {
	mu    sync.Mutex
	buf   bytes.Buffer
	grown chan struct{}
}

func newWatched() *watched { return &watched{grown: make(chan struct{}, 1)} }

func (w *watched) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	select {
	case w.grown <- struct{}{}:
	default:
	}
	return w.buf.Write(p)
}

func (w *watched) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.buf.String()
}

// awaits returns when the output holds the text.
func (w *watched) awaits(t *testing.T, text string) {
	t.Helper()
	deadline := time.NewTimer(2 * time.Minute)
	defer deadline.Stop()
	for !strings.Contains(w.String(), text) {
		select {
		case <-w.grown:
		case <-deadline.C:
			t.Fatalf("never wrote %q: %q", text, w.String())
		}
	}
}

// The line that is being typed stays whole when a message comes in the middle of it.
func TestChatOnATerminalKeepsTheTypedLine(t *testing.T) {
	t.Parallel()
	r := newRun(t)
	setup, _, talk := r.options("", false)
	if got := execute(t.Context(), setup, []string{"rooms", "create", "plaza"}); got != cli.ExitOK {
		t.Fatalf("create: %d: %s", got, talk)
	}
	in, keys := io.Pipe()
	out := newWatched()
	opts := cli.NewOptions(cli.Stdio{In: in, Out: out, Err: out, IsTerminal: true, InIsTerminal: true,
		Env: []string{"SIGNALBOX_DATA_DIR=" + r.dir}}, cli.Assets{})
	opts.RetryDelay = time.Millisecond
	done := make(chan int, 1)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() { done <- execute(ctx, opts, []string{"rooms", "chat", "plaza"}) }()
	press := func(text string) {
		t.Helper()
		if _, err := io.WriteString(keys, text); err != nil {
			t.Fatal(err)
		}
	}
	out.awaits(t, "> ")
	press("half a li")
	out.awaits(t, "half a li")
	other, _, talk := r.options("", false)
	if got := execute(t.Context(), other, []string{"rooms", "say", "plaza", "from elsewhere"}); got != cli.ExitOK {
		t.Fatalf("say: %d: %s", got, talk)
	}
	out.awaits(t, "from elsewhere")
	out.awaits(t, "from elsewhere\r\n> half a li") // drawn again below the message
	press("ne\r")
	out.awaits(t, "Operator: half a line")
	press("\x04")
	if got := <-done; got != cli.ExitOK {
		t.Errorf("exit code %d: %q", got, out)
	}
	_ = keys.Close()
}

// A refused line on a terminal is told, and the chat goes on.
func TestChatOnATerminalSurvivesARefusal(t *testing.T) {
	t.Parallel()
	r := newRun(t)
	setup, _, _ := r.options("", false)
	for _, args := range [][]string{{"rooms", "create", "plaza"}, {"people", "create", "ben@example.com"}} {
		if got := execute(t.Context(), setup, args); got != cli.ExitOK {
			t.Fatalf("%v: %d", args, got)
		}
	}
	in, keys := io.Pipe()
	out := newWatched()
	opts := cli.NewOptions(cli.Stdio{In: in, Out: out, Err: out, IsTerminal: true, InIsTerminal: true,
		Env: []string{"SIGNALBOX_DATA_DIR=" + r.dir}}, cli.Assets{})
	done := make(chan int, 1)
	go func() {
		done <- execute(t.Context(), opts, []string{"rooms", "chat", "plaza", "--as", "ben@example.com"})
	}()
	out.awaits(t, "> ")
	if _, err := io.WriteString(keys, "hello\r"); err != nil {
		t.Fatal(err)
	}
	out.awaits(t, "not sent: ben is not in this room")
	_ = keys.Close()
	if got := <-done; got != cli.ExitOK {
		t.Errorf("exit code %d: %q", got, out)
	}
}
