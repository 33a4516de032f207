package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"signalbox/appliance/archive"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newJobsWatchCommand(opts *cli.Options) *cobra.Command {
	var (
		cursor string
		follow bool
	)
	cmd := &cobra.Command{
		Use:   "watch JOB",
		Short: "Follow a job to its end: progress bars, or one line for each change",
		Long: `Follow a job to its end. On a terminal it is drawn with bars of the job and of its step, bytes, rate and time left; elsewhere each
change of state or step is a line, and each tenth of the job. With --cursor every command and response gets a line too.
A lost connection is resumed, and nothing is missed. The ID of a restore works too.

The exit code shows the outcome: 0 completed, 1 failed or cancelled, 5 held for a decision (see jobs explain). Interrupting is a
normal end, too: exit code 0, and the job continues.`,
		Example: `  signalbox jobs watch 0193a2b4c5d6
  signalbox jobs watch 0193a2b4c5d6 --cursor 0 --json`,
		ValidArgsFunction: completeJobs(opts, shape.JobsQuery{Open: true}),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, id, err := findJobID(cmd.Context(), opts, args[0])
			if err != nil {
				r, found := findRestore(cmd.Context(), opts, args)
				if !found {
					return err
				}
				if err := AwaitRestore(cmd.Context(), opts, opts.Client(), &r, 0); err != nil {
					return err
				}
				return endRestore(opts, r)
			}
			return showStream(cmd.Context(), opts, newWatcher(opts, cursor != ""), c, id.ID, cursor, follow, noGoal)
		},
	}
	cmd.Flags().StringVar(&cursor, "cursor", "", "continue from this cursor; 0 starts with the job's beginning (default: from now on)")
	cmd.Flags().BoolVar(&follow, "follow", true, "wait for more; --follow=false ends after what is there")
	return cmd
}

// goal says in a sentence that a job has done what its watcher waits for; "" while it has not.
type goal func(*shape.Job) string

func noGoal(*shape.Job) string { return "" }

// givenUp is the goal of an eviction: nobody watches a retention of days.
func givenUp(j *shape.Job) string {
	if !j.InTrash() || j.RetainUntil == nil {
		return ""
	}
	return fmt.Sprintf("%s is evicted at %s; the purge is due at %s, once %s has verified its copy again. Until then `signalbox jobs restore %s` puts it back",
		j.Title, j.Source.Name, cli.Moment(j.RetainUntil.Std()), j.Target.Name, j.ID)
}

// watchJob follows a job until it has reached the goal, has ended or is held, and returns its outcome as the exit.
func watchJob(ctx context.Context, o *cli.Options, c *cli.Client, id, cursor string, follow bool, reached goal) error {
	return showStream(ctx, o, newWatcher(o, false), c, id, cursor, follow, reached)
}

// showStream is watchJob with a watcher of the caller's, which it closes.
func showStream(ctx context.Context, o *cli.Options, show watcher, c *cli.Client, id, cursor string, follow bool, reached goal) error {
	ctx, stop := cli.UntilInterrupt(ctx)
	defer stop()
	defer show.close()
	s := &cli.Stream{Client: c, Path: cli.APIPath("jobs", id, "stream"), Cursor: cursor, Follow: follow, Delay: o.RetryDelay, Notice: show.notice}
	var last shape.Job
	err := s.Run(ctx, func(rec *cli.StreamRecord) error {
		if rec.Type != "job" && rec.Type != "end" {
			return show.record(rec, nil)
		}
		var r shape.JobRecord
		if err := json.Unmarshal(rec.Raw, &r); err != nil {
			return fmt.Errorf("read job of stream record: %w", err)
		}
		last = r.Job
		if err := show.record(rec, &r); err != nil {
			return err
		}
		if rec.Type == "end" || !rec.More && (last.Held() || !last.Ended() && reached(&last) != "") {
			return cli.ErrStop
		}
		return nil
	})
	show.close()
	switch {
	case err == nil && reached(&last) != "":
		o.Out.Say("%s", cli.OneLine(reached(&last)))
		return nil
	case errors.Is(err, context.Canceled) && follow && last.ID != "":
		o.Out.Say("job %s continues", id)
		fallthrough
	case err == nil && !last.Ended() && !last.Held() && s.Cursor != "":
		o.Out.Say("cursor: %s", s.Cursor)
		return nil
	case err != nil:
		return err
	}
	return jobOutcome(&last)
}

// jobOutcome is the exit of a command that waited for a job.
func jobOutcome(j *shape.Job) error {
	switch {
	case j.State == "failed":
		exit := cli.Exitf(cli.ExitFailed, "job %s failed", j.ID)
		if j.Error != nil {
			exit.Msg += ": " + j.Error.String()
		}
		exit.Hint = "`signalbox jobs show " + j.ID + "` shows its history; fix the cause, then start a new job"
		return exit
	case j.Restored():
		return cli.Exitf(cli.ExitFailed, "job %s was cancelled: %s", j.ID, cli.OneLine(contentBack(j)))
	case j.State == "cancelled":
		return cli.Exitf(cli.ExitFailed, "job %s was cancelled", j.ID)
	case j.Held():
		exit := cli.Exitf(cli.ExitConflict, "job %s is held for a decision", j.ID)
		if j.Error != nil {
			exit.Msg += ": " + j.Error.String()
		}
		exit.Hint = "`signalbox jobs explain " + j.ID + "` says why and what to do"
		return exit
	}
	return nil
}

// watcher shows the records of a job's stream.
type watcher interface {
	// record shows one record; r is nil for a gap.
	record(rec *cli.StreamRecord, r *shape.JobRecord) error
	notice(format string, args ...any)
	close() // may be called again
}

func newWatcher(o *cli.Options, wholeStory bool) watcher {
	switch {
	case o.JSON:
		return jsonWatcher{silentWatcher{o}}
	case o.Stdio.IsTerminal:
		return newLiveWatcher(o)
	}
	return &lineWatcher{silentWatcher: silentWatcher{o}, wholeStory: wholeStory}
}

// silentWatcher shows only notices.
type silentWatcher struct{ o *cli.Options }

func (silentWatcher) record(*cli.StreamRecord, *shape.JobRecord) error { return nil }
func (w silentWatcher) notice(format string, args ...any)              { w.o.Out.Say(format, args...) }
func (silentWatcher) close()                                           {}

type jsonWatcher struct{ silentWatcher }

func (w jsonWatcher) record(rec *cli.StreamRecord, _ *shape.JobRecord) error {
	return w.o.Out.NDJSON(rec)
}

// lineWatcher writes a line for each change.
type lineWatcher struct {
	silentWatcher
	wholeStory bool      // also what is routine
	said       shape.Job // as the last line of progress had it
	at         time.Time
}

// progressEvery is how often progress that is hardly any is worth a line.
const progressEvery = 30 * time.Second

func (w *lineWatcher) record(rec *cli.StreamRecord, r *shape.JobRecord) error {
	if r == nil {
		w.o.Out.Say("gap: %s", cli.GapText(rec.Reason))
		return nil
	}
	if r.Entry != nil && (w.wholeStory || !isRoutine(r.Entry)) {
		w.o.Out.Text("%s", storyLine(w.o, r.Entry))
	}
	now := w.o.Now()
	if rec.Type == "end" || !rec.More && w.worthALine(&r.Job, now) {
		w.said, w.at = r.Job, now
		w.o.Out.Text("%s  %s  %s", w.o.Out.Stamp((*shape.Time)(&now)),
			cli.Pad(map[bool]string{true: "end", false: "progress"}[rec.Type == "end"], 9), cli.OneLine(progressLine(&r.Job)))
	}
	return nil
}

// worthALine reports whether the job differs visibly from what was written last.
func (w *lineWatcher) worthALine(j *shape.Job, now time.Time) bool {
	tenths := func(j *shape.Job) int { return int(archive.Clamp(j.Progress.OverallFraction) * 10) }
	if jobState(j) != jobState(&w.said) || cli.Text(j.Step) != cli.Text(w.said.Step) || w.at.IsZero() {
		return true
	}
	if tenths(j) != tenths(&w.said) {
		return true
	}
	return progressLine(j) != progressLine(&w.said) && now.Sub(w.at) >= progressEvery
}

// liveWatcher draws the job in place, with the lines of its story above.
type liveWatcher struct {
	o     *cli.Options
	done  chan struct{}
	ended sync.WaitGroup

	mu    sync.Mutex
	panel panel
	job   *shape.Job
	drawn int // lines on the screen
	over  bool
}

func newLiveWatcher(o *cli.Options) *liveWatcher {
	w := &liveWatcher{o: o, done: make(chan struct{}), panel: panel{unicode: speaksUTF8(o.Stdio)}}
	w.ended.Go(func() {
		tick := time.NewTicker(time.Second) // for what only time changes: how long nothing has moved
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				w.mu.Lock()
				w.clear()
				w.draw()
				w.mu.Unlock()
			case <-w.done:
				return
			}
		}
	})
	return w
}

// speaksUTF8 reports whether the terminal shows more than ASCII.
func speaksUTF8(s cli.Stdio) bool {
	for _, name := range []string{"LC_ALL", "LC_CTYPE", "LANG"} {
		if v := s.Getenv(name); v != "" {
			v = strings.ToUpper(v)
			return strings.Contains(v, "UTF-8") || strings.Contains(v, "UTF8")
		}
	}
	return false
}

// columns is the width of the terminal now.
func columns(s cli.Stdio) int {
	if f, ok := s.Out.(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			return width
		}
	}
	return 80
}

// clear takes what was drawn off the screen.
func (w *liveWatcher) clear() {
	if w.drawn > 0 {
		fmt.Fprintf(w.o.Stdio.Out, "\x1b[%dA\r\x1b[J", w.drawn)
		w.drawn = 0
	}
}

// draw draws the job. The last column stays free, so that no line wraps.
func (w *liveWatcher) draw() {
	if w.job == nil || w.over {
		return
	}
	w.panel.width = columns(w.o.Stdio) - 1
	lines := w.panel.lines(w.job, w.o.Now())
	fmt.Fprint(w.o.Stdio.Out, strings.Join(lines, "\n")+"\n")
	w.drawn = len(lines)
}

func (w *liveWatcher) record(rec *cli.StreamRecord, r *shape.JobRecord) error {
	if r == nil {
		w.notice("gap: %s", cli.GapText(rec.Reason))
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.o.Out.Wrote = true
	w.clear()
	if r.Entry != nil {
		w.o.Out.Text("%s", storyLine(w.o, r.Entry))
	}
	w.job = &r.Job
	w.draw()
	return nil
}

func (w *liveWatcher) notice(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.clear()
	w.o.Out.Say(format, args...)
	w.draw()
}

// close ends the drawing; the last one stays on the screen.
func (w *liveWatcher) close() {
	w.mu.Lock()
	was := w.over
	w.over = true
	w.drawn = 0
	w.mu.Unlock()
	if !was {
		close(w.done)
		w.ended.Wait()
	}
}
