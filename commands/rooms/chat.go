package rooms

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/loop"
	"signalbox/commands/cli"
)

// maxChatLine bounds one line of piped input.
const maxChatLine = 1 << 20

func newRoomsChatCommand(opts *cli.Options) *cobra.Command {
	var (
		as   string
		last int
	)
	cmd := &cobra.Command{
		Use:   "chat ROOM",
		Short: "Chat in a room from the terminal",
		Long: `Chat in a room. Messages appear as they arrive, and Enter sends the line you typed. Ctrl-D exits. Lines that start with !
and a letter are commands (!help lists them).

With piped input, each line is sent in turn and messages are printed as plain lines. At the end of the input, chat waits
until its last message has been printed, then exits.`,
		Example: `  signalbox rooms chat plaza
  signalbox rooms chat plaza --as ben@example.com
  printf '@build-bot status?\n' | signalbox rooms chat plaza`,
		ValidArgsFunction: roomThen(opts, nil),
		RunE: func(cmd *cobra.Command, args []string) error {
			if last < 0 {
				return cli.Usagef("--last: must not be negative, got %d", last)
			}
			onTerminal := opts.Stdio.IsTerminal && opts.Stdio.InIsTerminal && !opts.JSON
			if !onTerminal && !cmd.Flags().Changed("last") {
				last = 0
			}
			s, err := newSpeaker(cmd.Context(), opts, args[0], as)
			if err != nil {
				return err
			}
			st, err := roomStream(s.client, s.room, &cli.StreamFlags{Follow: true}, last)
			if err != nil {
				return err
			}
			screen, err := openScreen(opts, onTerminal)
			if err != nil {
				return err
			}
			defer screen.close()
			return chat(cmd.Context(), opts, st, s, screen)
		},
	}
	cli.NameVar(cmd, &as, "as", "user to post as: email, name or id (admins only; default: the operator user)", opts.CompletePeople())
	cmd.Flags().IntVar(&last, "last", 10, "start with this many of the newest messages (piped: 0)")
	return cmd
}

// screen is where lines come from while others appear. readLine returns io.EOF when no more will come.
type screen struct {
	readLine func() (string, error)
	close    func()
}

// lockedWriter lets two goroutines write whole lines.
type lockedWriter struct {
	mu *sync.Mutex
	w  io.Writer
}

func (l lockedWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(p)
}

// openScreen turns the printer's output to a screen: a terminal in raw mode, or plain lines.
func openScreen(o *cli.Options, onTerminal bool) (*screen, error) {
	if in, ok := o.Stdio.In.(*os.File); ok && onTerminal {
		fd := int(in.Fd())
		before, err := term.MakeRaw(fd)
		if err != nil {
			return nil, cli.Exitf(cli.ExitFailed, "set the terminal to raw mode: %v", err)
		}
		s := terminalScreen(o, func() (int, int, error) { return term.GetSize(fd) })
		closeScreen := s.close
		s.close = func() {
			closeScreen()
			_ = term.Restore(fd, before)
		}
		return s, nil
	}
	if onTerminal { // not a file: a terminal of a test
		return terminalScreen(o, func() (int, int, error) { return 80, 24, nil }), nil
	}
	var mu sync.Mutex
	o.Out.Stdio.Out, o.Out.Stdio.Err = lockedWriter{&mu, o.Stdio.Out}, lockedWriter{&mu, o.Stdio.Err}
	in := input.NewLines(o.Stdio.In, maxChatLine)
	return &screen{readLine: func() (string, error) { return readInputLine(in) }, close: func() {
		o.Out.Stdio.Out, o.Out.Stdio.Err = o.Stdio.Out, o.Stdio.Err
	}}, nil
}

// readInputLine reads a line of piped input; the last one may lack its end.
func readInputLine(in *input.Lines) (string, error) {
	line, err := in.Next()
	if _, large := errors.AsType[*input.TooLargeError](err); large {
		return "", cli.Usagef("a line of the input is longer than %d bytes", maxChatLine)
	}
	if _, foreign := errors.AsType[*input.EncodingError](err); foreign {
		return "", cli.Usagef("stdin: %w", err)
	}
	return line, err
}

// sizedTerminal asks for the size before each line: the window may have changed.
type sizedTerminal struct {
	*term.Terminal
	size func() (int, int, error)
}

func (t sizedTerminal) Write(p []byte) (int, error) {
	t.fit()
	return t.Terminal.Write(p)
}

func (t sizedTerminal) fit() {
	if width, height, err := t.size(); err == nil && width > 0 {
		_ = t.SetSize(width, height)
	}
}

// terminalScreen edits the line at the bottom and prints above it.
func terminalScreen(o *cli.Options, size func() (int, int, error)) *screen {
	t := sizedTerminal{term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{input.Keys(o.Stdio.In), o.Stdio.Out}, "> "), size}
	t.fit()
	o.Out.Stdio.Out, o.Out.Stdio.Err = t, t
	return &screen{
		readLine: t.ReadLine,
		close: func() {
			o.Out.Stdio.Out, o.Out.Stdio.Err = o.Stdio.Out, o.Stdio.Err
			_, _ = io.WriteString(o.Stdio.Out, "\r\n")
		},
	}
}

// shownUpTo is how far the room has been shown.
type shownUpTo struct {
	mu       sync.Mutex
	position int64
	moved    chan struct{} // closed and replaced at each move
}

func (s *shownUpTo) set(position int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.position = position
	close(s.moved)
	s.moved = make(chan struct{})
}

// behind returns what to wait for while the position has not been shown, nil when it has.
func (s *shownUpTo) behind(position int64) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.position >= position {
		return nil
	}
	return s.moved
}

// chat shows the room and says each line, until the input or ctx ends.
func chat(ctx context.Context, o *cli.Options, st *cli.Stream, sp speaker, sc *screen) error {
	ctx, stop := cli.UntilInterrupt(ctx)
	defer stop()
	ctx, cancel := context.WithCancel(ctx)
	shown := &shownUpTo{moved: make(chan struct{})}
	opened := make(chan struct{})
	st.Delay, st.Notice, st.Reached = o.RetryDelay, o.Out.Say, func() { close(opened) }
	ended := make(chan error, 1)
	go func() {
		ended <- st.Run(ctx, func(rec *cli.StreamRecord) error {
			if err := o.PrintRecord(rec, showItem); err != nil {
				return err
			}
			if i, err := decodeItem(rec); rec.Type == "item" && err == nil {
				shown.set(i.Position)
			}
			return nil
		})
	}()
	err, over := chatLines(ctx, o, opened, ended, sp, sc, shown)
	cancel()
	if !over {
		<-ended // it prints no more
	}
	if errors.Is(err, context.Canceled) {
		return nil // interrupted: the normal end
	}
	return err
}

// chatLines says the lines. over tells that the stream has ended.
func chatLines(ctx context.Context, o *cli.Options, opened <-chan struct{}, ended <-chan error, sp speaker, sc *screen,
	shown *shownUpTo) (err error, over bool) {
	select {
	case <-opened: // nothing that is said from here on can be missed
	case err := <-ended:
		return err, true
	}
	lines, failed := make(chan string), make(chan error, 1)
	done := make(chan struct{})
	defer close(done)
	go func() {
		for {
			line, err := sc.readLine()
			if err != nil {
				failed <- err
				return
			}
			select {
			case lines <- line:
			case <-done:
				return
			}
		}
	}()
	var said int64
	for {
		select {
		case err := <-ended:
			return err, true
		case line := <-lines:
			if strings.TrimSpace(line) == "" {
				continue
			}
			p, err := sayUntilSure(ctx, o, sp, line)
			if err != nil {
				if ctx.Err() != nil {
					return ctx.Err(), false
				}
				if !o.Stdio.InIsTerminal {
					return err, false
				}
				o.Out.Say("not sent: %v", err)
				continue
			}
			said = p
		case err := <-failed:
			if err != io.EOF {
				return err, false
			}
			if o.Stdio.InIsTerminal {
				return nil, false
			}
			return awaitShown(o, shown, said, ended)
		}
	}
}

// awaitShown waits until what was said last has been shown.
func awaitShown(o *cli.Options, shown *shownUpTo, position int64, ended <-chan error) (err error, over bool) {
	timeout := time.NewTimer(o.RequestTimeout)
	defer timeout.Stop()
	for {
		moved := shown.behind(position)
		if moved == nil {
			return nil, false
		}
		select {
		case <-moved:
		case err := <-ended:
			return err, true
		case <-timeout.C:
			return cli.Exitf(cli.ExitTimeout, "position %d was not shown within %s", position, o.RequestTimeout), false
		}
	}
}

// saysPerLine is how often a line is tried while nobody knows whether it was stored.
const saysPerLine = 8

// sayUntilSure says a line once, however often it has to ask: each try carries the same request id.
func sayUntilSure(ctx context.Context, o *cli.Options, sp speaker, line string) (position int64, err error) {
	id, pauses := uuid.NewString(), loop.Backoff{Initial: o.RetryDelay, Cap: time.Minute}
	for try := 1; ; try++ {
		p, err := sp.say(ctx, line, "", id)
		if err == nil {
			for i := range p.V.Orders {
				o.Out.Say("%s", orderLine(&p.V.Orders[i]))
			}
			adviseUnreached(ctx, o, sp, p.V.Item)
			return p.V.Item.Position, nil
		}
		if !unsure(err) || try == saysPerLine {
			return 0, err
		}
		if !loop.Sleep(ctx, clock.System(), pauses.Delay(try-1)) {
			return 0, ctx.Err()
		}
	}
}
