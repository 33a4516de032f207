// Package demo runs a throw-away server with simulated workers, a scripted room agent and two real archive daemons. They talk over
// the real protocols on loopback but share one process, so that none can outlive the others.
package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"signalbox/appliance/config"
	"signalbox/appliance/server"
	"signalbox/transport/api/shape"
	"signalbox/transport/console"
)

// setupTimeout ends a start that is stuck. It is generous, for a small board with an SD card.
const setupTimeout = 3 * time.Minute

// Options are all that a demo takes from outside.
type Options struct {
	Schema, Version string
	Archive         bool // this system can run daemons

	Command func(dataDir string) string // returns Info.Command
	Ready   func(Info) error            // an error ends the demo
}

// Info describes a running demo.
type Info struct {
	URL     string `json:"url"`
	Link    string `json:"link"` // signs in once
	DataDir string `json:"data_dir"`
	Command string `json:"command"` // the start of a shell command that acts on this demo
	Archive bool   `json:"archive"`
}

type demo struct {
	Options
	info  Info
	api   client
	log   zerolog.Logger
	peers sync.WaitGroup
}

// Run serves until ctx ends, and then removes everything that it has written.
func Run(ctx context.Context, o Options) (err error) {
	dir, err := newDirectory(tempDir())
	if err != nil {
		return fmt.Errorf("create the demo's directory (TMPDIR chooses where): %w", err)
	}
	defer func() { err = errors.Join(err, dir.remove()) }()
	log, err := os.Create(filepath.Join(dir.path, "demo.log"))
	if err != nil {
		return err
	}
	defer log.Close()
	d := &demo{Options: o, api: connect(dir.path), info: Info{DataDir: dir.path, Command: o.Command(dir.path), Archive: o.Archive},
		log: zerolog.New(log).Level(zerolog.WarnLevel).With().Timestamp().Logger()}
	err = d.serve(ctx)
	if ctx.Err() != nil {
		return nil // whatever the stop has interrupted is about to be deleted
	}
	return err
}

func (d *demo) config() *config.Config {
	c := config.Default()
	c.DataDir = d.info.DataDir
	c.Server.Listen = "127.0.0.1:0" // the usual port belongs to the real server, even while that is stopped
	c.Server.DrainTimeout = config.Duration(time.Second)
	c.Archive.Enabled = d.Archive
	// The temporary directory may be small and in memory, and a demo may be forgotten.
	c.Backup.Every = 0
	c.Agent.EventRetentionDays = 1
	c.Agent.DiskFreeWarning = 16 << 20
	return c
}

func (d *demo) serve(ctx context.Context) error {
	tour := []console.TourStop{{Label: "Watch tasks", Path: "p/default/tasks"}, {Label: "Approve a retry", Path: "rooms/" + roomName}}
	if d.Archive {
		tour = append(tour, console.TourStop{Label: "Repair a file", Path: "copies"})
	}
	s, err := server.New(ctx, server.Options{Config: d.config(), Schema: d.Schema, Version: d.Version, Log: d.log,
		Demo: &console.Demo{Command: d.info.Command, Tour: tour}})
	if err != nil {
		return err
	}
	d.info.URL = s.URL()
	ctx, stop := context.WithCancelCause(ctx)
	err = s.Run(ctx, func() {
		stuck := time.AfterFunc(setupTimeout, func() { stop(fmt.Errorf("the demo was not ready after %s", setupTimeout)) })
		defer stuck.Stop()
		if err := d.populate(ctx); err != nil {
			stop(err)
		}
	})
	stop(err)
	d.peers.Wait()
	return context.Cause(ctx)
}

// populate starts the peers, which run until ctx ends, and announces the demo once there is something to see.
func (d *demo) populate(ctx context.Context) error {
	archive := make(chan error, 1)
	d.peers.Go(func() { archive <- d.startArchive(ctx) })
	if err := d.startWorkers(ctx); err != nil {
		return fmt.Errorf("start the demo's workers: %w", err)
	}
	if err := d.startRoom(ctx); err != nil {
		return fmt.Errorf("start the demo's room: %w", err)
	}
	if err := <-archive; err != nil {
		return fmt.Errorf("start the demo's archive: %w", err)
	}
	var link shape.OneTimeLink
	if err := d.api.Post(ctx, "/console-links", object{}, &link); err != nil {
		return err
	}
	d.info.Link = link.URL
	return d.Ready(d.info)
}
