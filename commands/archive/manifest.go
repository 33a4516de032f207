package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
)

// NewManifestCommand builds `signalbox manifest`.
func NewManifestCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "manifest",
		Short:   "Check job directories offline",
		Example: `  signalbox manifest verify /srv/incoming/jobs/0193a2b4-c5d6-7000-8000-000000000001.1`,
	}
	cmd.AddCommand(newManifestVerifyCommand(opts))
	return cmd
}

// verdict is what a check of a job directory found, as --json writes it.
type verdict struct {
	OK             bool             `json:"ok"`
	Directory      string           `json:"directory"`
	JobID          string           `json:"job_id"`
	Attempt        uint32           `json:"attempt"`
	ManifestSHA256 string           `json:"manifest_sha256"`
	Files          int              `json:"files"`
	Bytes          uint64           `json:"bytes"`
	Problems       []verdictProblem `json:"problems"`
	MoreProblems   int              `json:"more_problems"`
	ExtraNames     int              `json:"extra_names"`
	Extras         []string         `json:"extras"`
}

type verdictProblem struct {
	Code    string `json:"code"`
	Path    string `json:"path"`
	Message string `json:"message"`
}

func newManifestVerifyCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "verify DIR",
		Short: "Read a whole job directory and compare it with its manifest",
		Long: `Read a whole job directory and compare it with its manifest: the marker, the manifest, and every byte of payload and of what goes
with it. It needs no server and changes nothing. Names that the manifest does not list are reported but are not errors. The exit code
is 0 when all is right, and 1 when anything is not.`,
		Example: `  signalbox manifest verify /srv/incoming/jobs/0193a2b4-c5d6-7000-8000-000000000001.1
  signalbox manifest verify . --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return verifyManifest(cmd.Context(), opts, args[0])
		},
	}
}

func verifyManifest(ctx context.Context, o *cli.Options, dir string) error {
	ctx, stop := cli.UntilInterrupt(ctx)
	defer stop()
	if info, err := os.Stat(dir); err != nil {
		return exitOfPath(err)
	} else if !info.IsDir() {
		return cli.Usagef("%s is no directory", dir)
	}
	progress := startProgress(o, "verifying")
	r, err := layout.Verify(ctx, dir, func(done, total uint64) {
		progress.done.Store(done)
		progress.total.Store(total)
	})
	progress.stop()
	if err != nil {
		if ctx.Err() != nil {
			return cli.Exitf(cli.ExitFailed, "interrupted; nothing was changed")
		}
		return err
	}
	v := verdict{OK: r.OK(), Directory: dir, JobID: r.JobID, Attempt: r.Attempt, ManifestSHA256: r.ManifestSHA256, Files: r.Files, Bytes: r.Bytes,
		Problems: []verdictProblem{}, MoreProblems: r.More, ExtraNames: r.ExtraNames, Extras: append([]string{}, r.Extras...)}
	for _, p := range r.Problems {
		v.Problems = append(v.Problems, verdictProblem{strings.ToLower(strings.TrimPrefix(p.Code.String(), "ERROR_CODE_")), p.Path, p.Message})
	}
	return showVerdict(o, &v)
}

// exitOfPath tells a directory that is not there from one that cannot be read.
func exitOfPath(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return cli.Exitf(cli.ExitNotFound, "%v", err)
	}
	return err
}

func showVerdict(o *cli.Options, v *verdict) error {
	err := o.Print(cli.Doc("verdict", v), func() error {
		err := o.Out.Facts([2]string{"job", v.JobID}, [2]string{"attempt", fmt.Sprint(v.Attempt)}, [2]string{"manifest sha256", v.ManifestSHA256},
			[2]string{"read and right", fmt.Sprintf("%s, %s", human.Count(uint64(v.Files), "file"), SizeText(v.Bytes))})
		if err != nil {
			return err
		}
		rows := make([][]string, 0, len(v.Problems))
		for _, p := range v.Problems {
			rows = append(rows, []string{cli.Dash(p.Path), p.Code, p.Message})
		}
		if err := o.Out.Section([]string{"PATH", "PROBLEM", "WHAT IS WRONG"}, rows); err != nil {
			return err
		}
		if v.ExtraNames > 0 {
			o.Out.Say("not in the manifest and ignored: %s, such as %s", human.Count(uint64(v.ExtraNames), "name"), cli.OneLine(v.Extras[0]))
		}
		return nil
	})
	if err != nil {
		return err
	}
	if v.OK {
		o.Out.Tell("the directory is what its manifest says")
		return nil
	}
	return cli.Exitf(cli.ExitFailed, "the directory is not what its manifest says: %s", human.Count(uint64(len(v.Problems)+v.MoreProblems), "problem"))
}
