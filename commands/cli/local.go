package cli

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/rs/zerolog"

	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// InUse makes a conflict with a next step of the error that somebody else holds the database.
func InUse(err error, hint string) error {
	if !store.InUse(err) {
		return err
	}
	e := Exitf(ExitConflict, "%s", fault.Message(err))
	e.Hint = hint
	return e
}

// Absolute makes a path fit for a message that is read elsewhere.
func Absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

type restoreResult struct {
	Path          string `json:"path"`
	Kept          any    `json:"kept"` // null when there was no database
	SizeBytes     int64  `json:"size_bytes"`
	SchemaVersion int    `json:"schema_version"`
}

// ShowRestored prints the result of restoring the database of a server or a daemon.
func (o *Options) ShowRestored(r store.Restored, more ...Document) error {
	result := restoreResult{Path: r.Path, Kept: OrNull(r.Kept), SizeBytes: r.Bytes, SchemaVersion: r.Version}
	return o.Print(Doc("restore", result).And(more...), func() error {
		o.Out.Text("%s restored (%s, schema %d)", r.Path, BytesText(r.Bytes), r.Version)
		if r.Kept != "" {
			o.Out.Text("the previous database is %s", r.Kept)
		}
		return nil
	})
}

// UntilInterrupt ends the returned context at SIGINT or SIGTERM, which do not end the process until stop is called.
func UntilInterrupt(ctx context.Context) (_ context.Context, stop context.CancelFunc) {
	return signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
}

// HandleSignals ends the returned context at the first SIGTERM or SIGINT and the process at the second. SIGHUP calls
// reload.
func HandleSignals(ctx context.Context, log zerolog.Logger, reload func()) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for sig := range signals {
			switch {
			case sig == syscall.SIGHUP:
				reload()
			case ctx.Err() == nil:
				log.Info().Stringer("signal", sig).Msg("stopping; send the signal again to exit immediately")
				cancel()
			default:
				// The orderly way is taken already and somebody does not want to wait: die by the signal itself, which
				// is what the service manager expects to see. Everything acknowledged is on disk.
				signal.Reset(sig)
				_ = syscall.Kill(os.Getpid(), sig.(syscall.Signal))
			}
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		close(signals)
		<-done
		cancel()
	}
}

// ProgramName is the name by which this program was started.
func ProgramName() string {
	if len(os.Args) > 0 && os.Args[0] != "" {
		return os.Args[0]
	}
	return "signalbox"
}

// Exists reports whether there is anything at path, even a broken link.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
