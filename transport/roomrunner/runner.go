// Package roomrunner makes a program a room agent: it starts the program for each message that addresses the agent, and posts
// its output. The server keeps the queue of runs, so a runner has no state of its own. See docs/room-agents.md.
package roomrunner

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/rs/zerolog"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/room"
	"signalbox/transport/sim/roomclient"
)

// pollEvery renews the leases of runs, and finds work while the connection, whose events prompt a poll at once, is down.
const pollEvery = 5 * time.Second

// Options configure a runner. All numbers must be positive.
type Options struct {
	Client         roomclient.Config // HTTP must be set
	Command        []string
	Env            []string // of the command, beside the variables of its run
	JSON           bool     // the form of its standard input
	Conversation   bool     // the command gets every reply in its threads; otherwise it is a script
	Verbs          []string // the usages of a script
	Concurrency    int
	MaxTurns       int
	Timeout        time.Duration
	MaxAge         time.Duration
	RequestTimeout time.Duration
	Version        string
	Log            zerolog.Logger

	// MayRun is asked before each run, which fails with its error. It may be nil.
	MayRun func(context.Context) error
}

type runner struct {
	Options
	hints chan struct{}
	work  sync.WaitGroup

	mu      sync.Mutex
	running map[uuid.UUID]*job // until the server has the outcome
}

var errReplaced = fault.New(fault.Conflict, "another runner has started for this agent")

// Run serves the agent until ctx ends, the server refuses it or another runner replaces it. It then stops its commands and
// reports their runs as interrupted.
func Run(ctx context.Context, o Options) error {
	if err := hideProcess(); err != nil {
		return fmt.Errorf("hide the agent's key from commands: %w", err)
	}
	r := &runner{Options: o, hints: make(chan struct{}, 1), running: map[uuid.UUID]*job{}}
	serving, stop := context.WithCancelCause(ctx)
	_, err := r.poll(serving, room.RunPoll{Starting: true})
	if err == nil {
		r.work.Go(func() { stop(r.listen(serving)) })
		err = r.dispatch(serving)
	}
	stop(err)
	r.work.Wait()
	if ctx.Err() != nil {
		return nil
	}
	return context.Cause(serving)
}

func (r *runner) hint() { wake.Hint(r.hints) }

// listen keeps the agent connected in all its rooms. Runners with the same key share a connection id, so the newest takes over.
func (r *runner) listen(ctx context.Context) error {
	open := roomclient.Current(uuid.NewSHA1(r.Client.AgentID, []byte(r.Client.Token.Reveal())).String())
	open.Scope, open.Artifact, open.Version = "all", room.RunnerArtifact, r.Version
	client := roomclient.Client{Config: r.Client, Open: open, Handler: roomclient.Handler{
		Connected: func(roomclient.State) {
			r.Log.Info().Msg("listening")
			r.hint()
		},
		Event: func(context.Context, roomclient.Frame) error {
			r.hint()
			return nil
		},
		Ended: func(e roomclient.Ending) {
			if e.Stop == "" {
				r.Log.Warn().Err(&e.Closed).Msg("disconnected; reconnecting")
			}
		},
	}}
	if end := client.Run(ctx); end.Stop != roomclient.StopTakenOver {
		return fault.New(fault.Unauthenticated, "the server refused the connection: %v", &end.Closed)
	}
	return errReplaced
}

// dispatch starts runs while there is a free slot, and cancels those that the server has ended.
func (r *runner) dispatch(ctx context.Context) error {
	token := secret.NewRoomKey()
	for {
		r.mu.Lock()
		running := maps.Clone(r.running)
		r.mu.Unlock()
		request := room.RunPoll{Running: slices.Collect(maps.Keys(running)), Progress: map[uuid.UUID]string{}}
		for id, j := range running {
			if line := j.readProgress(); line != "" {
				request.Progress[id] = line
			}
		}
		if len(running) < r.Concurrency {
			request.TokenHash = secret.RoomKeyHash(token.Reveal())
		}
		polled, err := r.poll(ctx, request)
		if err != nil {
			return err
		}
		for id, j := range running {
			j.timeout.setPaused(slices.Contains(polled.Waiting, id))
			if slices.Contains(polled.Ended, id) {
				j.cancel(errEnded)
			}
		}
		if polled.Run != nil {
			r.start(ctx, polled.Run, token)
		}
		if polled.TokenUsed {
			token = secret.NewRoomKey()
			continue
		}
		select {
		case <-r.hints:
		case <-time.After(pollEvery):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

var errEnded = errors.New("the run was stopped, or ended by the server")

func (r *runner) start(ctx context.Context, in *room.RunInput, token secret.Text) {
	command, cancel := context.WithCancelCause(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	j := &job{runner: r, in: in, token: token, cancel: cancel, log: r.Log.With().Stringer("run", in.ID).Str("room", in.RoomName).Logger()}
	j.timeout = startTimer(r.Timeout, func() { cancel(failure(room.RunTimedOut)) })
	r.running[in.ID] = j
	r.work.Go(func() {
		defer cancel(nil)
		j.log.Info().Str("sender", in.Message.Sender).Stringer("thread", in.ThreadID).Msg("run started")
		out, err := j.execute(command)
		j.report(ctx, out, err)
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.running, in.ID)
		r.hint()
	})
}
