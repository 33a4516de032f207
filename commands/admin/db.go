package admin

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"signalbox/appliance/server"
	"signalbox/commands/cli"
	"signalbox/store"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewDBCommand builds `signalbox db`.
func NewDBCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "db",
		Short:   "Check or vacuum the database, or confirm a review after it lost changes",
		Example: "  signalbox db check",
	}
	cmd.AddCommand(newDBCheckCommand(opts), newDBVacuumCommand(opts), newDBReviewCommand(opts))
	return cmd
}

func newDBCheckCommand(opts *cli.Options) *cobra.Command {
	var quick bool
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Read the whole database and report corruption; exit code 1 when there is any",
		Long: `Read the whole database, compare indexes with tables and follow every reference, while the server runs or when it is
stopped. The database is not changed. On a large one it takes minutes, and the write-ahead log grows meanwhile.

Damage stays listed in signalbox status until a check without --quick passes or a backup is restored.`,
		Example: `  signalbox db check
  signalbox db check --quick --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			u, err := newUpkeep(opts, cmd)
			if err != nil {
				return err
			}
			query := bind.Values(shape.CheckDatabaseQuery{Quick: quick})
			var r shape.Check
			err = u.do(cmd.Context(), "/db/check", query, nil, &r, func(f *store.File) error {
				r, err = checkStopped(cmd.Context(), opts, f, quick)
				return err
			})
			if err != nil {
				return err
			}
			if path, err := u.database(); err == nil && r.OK && store.NewFindings(path).Get(store.Damaged) != nil {
				opts.Out.Say("damage that was found earlier stays listed until a check without --quick passes")
			}
			return showCheck(opts, r)
		},
	}
	cmd.Flags().BoolVar(&quick, "quick", false, "do not compare indexes with their tables")
	return cmd
}

func checkStopped(ctx context.Context, o *cli.Options, f *store.File, quick bool) (shape.Check, error) {
	o.Out.Say("no server is running; checking %s itself", f.Path())
	start := o.Now()
	problems, err := server.CheckDatabase(ctx, f, quick, func(err error) { o.Out.Say("%v", err) })
	return shape.Check{OK: len(problems) == 0, Quick: quick, SchemaVersion: f.SchemaVersion(),
		Seconds: o.Now().Sub(start).Seconds(), Problems: cli.NonNil(problems)}, err
}

func showCheck(o *cli.Options, r shape.Check) error {
	err := o.Print(cli.Doc("check", r), func() error {
		for _, p := range r.Problems {
			o.Out.Text("%s", cli.Printable(p))
		}
		return nil
	})
	if err != nil {
		return err
	}
	if !r.OK {
		e := cli.Exitf(cli.ExitFailed, "the database is damaged: %d findings", len(r.Problems))
		e.Hint = "stop the server and restore a backup with `signalbox restore FILE`; the damaged database is kept"
		return e
	}
	o.Out.Tell("the database is intact (schema %d, %.1f s)", r.SchemaVersion, r.Seconds)
	return nil
}

func newDBVacuumCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "vacuum",
		Short: "Return the space of deleted rows to the file system",
		Long: `Return the space of deleted rows to the file system, in small steps between other writes while the server runs,
or under the lock when it is stopped. Without it the space is used again for new rows, which is fine unless the disk is
wanted for something else.`,
		Example: `  signalbox db vacuum
  signalbox db vacuum --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			u, err := newUpkeep(opts, cmd)
			if err != nil {
				return err
			}
			var r shape.Vacuum
			err = u.do(cmd.Context(), "/db/vacuum", nil, nil, &r, func(f *store.File) error {
				r, err = vacuumStopped(cmd.Context(), opts, f)
				return err
			})
			if err != nil {
				return err
			}
			if r.Pending {
				opts.Out.Say("a reader such as Litestream holds the write-ahead log, so the file shrinks at a later checkpoint")
			}
			return opts.Print(cli.Doc("vacuum", r), opts.Out.Line("%s before, %s now", cli.BytesText(r.BytesBefore), cli.BytesText(r.BytesAfter)))
		},
	}
}

func vacuumStopped(ctx context.Context, o *cli.Options, f *store.File) (r shape.Vacuum, err error) {
	o.Out.Say("no server is running; vacuuming %s itself", f.Path())
	start := o.Now()
	if r.BytesBefore, _, err = f.Space(ctx); err != nil {
		return r, err
	}
	if err = f.Vacuum(ctx); err != nil {
		return r, err
	}
	if r.BytesAfter, _, err = f.Space(ctx); err != nil {
		return r, fmt.Errorf("after the vacuum: %w", err)
	}
	r.Seconds = o.Now().Sub(start).Seconds()
	return r, nil
}
