package admin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"signalbox/commands/bench"
	"signalbox/commands/cli"
)

// benchRooms are the settings of `bench rooms`.
type benchRooms struct {
	bench.RoomOptions
	storms int
	url    string
}

// maxBenchBehind keeps storms within what a server retains for an agent by default.
const maxBenchBehind = 1900

func newBenchRoomsCommand(opts *cli.Options) *cobra.Command {
	var b benchRooms
	cmd := &cobra.Command{
		Use:   "rooms",
		Short: "Connect agents to rooms, post, and report deliveries, latencies and resume storms",
		Long: `Connect receivers to rooms, over WebSocket or as Server-Sent Events, and have senders post to them. First the senders post
for --duration, each its next message when the last was acknowledged, or all together at --rate; a post counts when it
was acknowledged, which is after it was committed together with the events of all its receivers. Senders wait while a
room's receivers are 500 posts behind on average, so the rate of posts is one that the receivers can follow.

Then come --resume-storms: all receivers drop their connections, --behind posts are made in each room, and all come back
at once with their cursors. The time is that until the last of them has all it missed.

Senders and receivers are registered for the run as open room agents, spread evenly over new rooms; rooms and agents are
deleted at the end, also after an interrupt. A gap, or a message that is missing, twice or out of order, makes the
command fail. The load comes from this process: on the server's own machine it takes its share of the processor.`,
		Example: `  signalbox bench rooms --receivers 100 --duration 30s
  signalbox bench rooms --senders 1 --receivers 5000 --rate 5 --resume-storms 3
  signalbox bench rooms --senders 20 --rooms 10 --receivers 200 --sse --json
  signalbox bench rooms --server https://signalbox.example.com --api-key-file admin.key`,
		RunE: func(cmd *cobra.Command, _ []string) error { return b.run(cmd.Context(), opts) },
	}
	f := cmd.Flags()
	f.IntVar(&b.Senders, "senders", 4, "agents that post; at least one for each room")
	f.IntVar(&b.Rooms, "rooms", 1, "rooms to make")
	f.IntVar(&b.Receivers, "receivers", 100, "agents that are connected, in all rooms together")
	f.BoolVar(&b.SSE, "sse", false, "receive Server-Sent Events instead of over WebSocket")
	cli.DurationVar(f, &b.Duration, "duration", 10*time.Second, "how long to post; 0 skips it")
	f.Float64Var(&b.Rate, "rate", 0, "posts a second, of all senders together; 0: as fast as they are acknowledged")
	f.IntVar(&b.Size, "size", 100, "approximate message size in bytes")
	f.IntVar(&b.storms, "resume-storms", 0, "how often all receivers disconnect and resume")
	f.IntVar(&b.Behind, "behind", 100, "posts in each room that the receivers miss during a storm")
	f.StringVar(&b.url, "agent-url", "", "base URL for the agents, when it differs from the server's own")
	return cmd
}

func (b *benchRooms) check() error {
	switch {
	case b.Rooms < 1 || b.Rooms > 1000:
		return cli.Usagef("--rooms: must be 1 to 1000, got %d", b.Rooms)
	case b.Senders < b.Rooms || b.Senders > 1000:
		return cli.Usagef("--senders: must be one for each room and at most 1000, got %d", b.Senders)
	case b.Receivers < 0 || b.Receivers > 10000:
		return cli.Usagef("--receivers: must be 0 to 10000, got %d", b.Receivers)
	case share(b.Receivers, b.Rooms)+share(b.Senders, b.Rooms) > bench.MaxFounders+bench.MaxInvited:
		return cli.Usagef("--rooms: a room gets at most %d agents, and these would have more; name more rooms", bench.MaxFounders+bench.MaxInvited)
	case b.Rate < 0:
		return cli.Usagef("--rate: must not be negative")
	case b.Size < 1 || b.Size > 16<<10:
		return cli.Usagef("--size: must be 1 to 16384, got %d", b.Size)
	case b.storms < 0 || b.storms > 100:
		return cli.Usagef("--resume-storms: must be 0 to 100, got %d", b.storms)
	case b.storms > 0 && b.Receivers == 0:
		return cli.Usagef("--resume-storms: needs --receivers")
	case b.Behind < 0 || b.Behind > maxBenchBehind:
		return cli.Usagef("--behind: must be 0 to %d, got %d", maxBenchBehind, b.Behind)
	}
	return nil
}

// share is the most that one of parts gets of n things.
func share(n, parts int) int { return (n + parts - 1) / parts }

func (b *benchRooms) transport() string {
	if b.SSE {
		return "sse"
	}
	return "ws"
}

func (b *benchRooms) run(ctx context.Context, opts *cli.Options) (err error) {
	if err := b.check(); err != nil {
		return err
	}
	opts.Out.Say("registering %d agents", b.Senders+b.Receivers)
	c := opts.Client()
	if err := c.Err(); err != nil {
		return err
	}
	target, err := benchTarget(opts, c, "--agent-url", b.url)
	if err != nil {
		return err
	}
	pool, err := b.OpenPool(ctx, target)
	if err != nil {
		return err
	}
	defer func() {
		opts.Out.Say("deleting the rooms and agents of this run")
		err = errors.Join(err, pool.Close())
	}()
	l := bench.NewRoomLoad(&b.RoomOptions, pool)
	defer l.Stop()
	opts.Out.Say("%d receivers over %s in %d rooms, %d senders, at %s", b.Receivers, b.transport(), b.Rooms, b.Senders, target.URL)
	if err := l.Connect(ctx); err != nil {
		return err
	}
	report := roomsReport{}
	if b.Duration > 0 {
		if report.load, err = l.Post(ctx); err != nil {
			return err
		}
	}
	for i := range b.storms {
		if l.Missing() > 0 {
			break // they would not come back to what they left
		}
		s, err := l.Storm(ctx)
		if err != nil {
			return fmt.Errorf("resume storm %d: %w", i+1, err)
		}
		report.storms = append(report.storms, s)
	}
	report.trouble = l.Trouble()
	if err := showRoomsReport(opts, b, &report); err != nil {
		return err
	}
	if err := report.trouble.Err(); err != nil {
		return cli.Exitf(cli.ExitFailed, "%v", err)
	}
	return nil
}

// roomsReport is what a run measured.
type roomsReport struct {
	load    *bench.RoomLoadResult
	storms  []bench.StormResult
	trouble bench.RoomTrouble
}

func showRoomsReport(o *cli.Options, b *benchRooms, r *roomsReport) error {
	doc := cli.Doc("senders", b.Senders).With("rooms", b.Rooms).With("receivers", b.Receivers).With("transport", b.transport())
	if r.load != nil {
		doc = doc.With("posts", r.load.Posts).With("deliveries", r.load.Deliveries)
	}
	doc = doc.With("resume_storms", cli.NonNil(r.storms)).With("gaps", r.trouble.Gaps).
		With("missing", r.trouble.Missing).With("out_of_order", r.trouble.OutOfOrder).
		With("broken_streams", r.trouble.Broken)
	return o.Print(doc, func() error {
		if r.load != nil {
			p, d := &r.load.Posts, &r.load.Deliveries
			o.Out.Text("posts stored     %d in %.1f s: %.0f/s", p.Stored, p.Seconds, p.PerSecond)
			o.Out.Text("post to ack      %s", p.ToAck)
			o.Out.Text("deliveries       %d in %.1f s: %.0f/s", d.Received, d.Seconds, d.PerSecond)
			if d.Received > 0 {
				o.Out.Text("post to receipt  %s", d.ToReceipt)
			}
		}
		for i, s := range r.storms {
			o.Out.Text("resume storm %-3d %d receivers, %d deliveries: all caught up in %.2f s", i+1, s.Receivers, s.Received, s.Seconds)
			o.Out.Text("  each           %s", s.Each)
		}
		o.Out.Text("gaps             %d; %d missing, %d out of order, %d streams broken and resumed", r.trouble.Gaps, r.trouble.Missing,
			r.trouble.OutOfOrder, r.trouble.Broken)
		return nil
	})
}
