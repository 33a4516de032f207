package archive

import (
	"fmt"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive/control/preflight"
	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newJobsRefreshCommand(opts *cli.Options, preview bool) *cobra.Command {
	p := &jobPlan{refresh: true}
	cmd := &cobra.Command{
		Use:   "refresh SOURCE RESOURCE TARGET",
		Short: "Update an existing copy from its source; old versions stay in the target's trash",
		Long: `Update an existing copy from its source. Only new and changed files are transferred. What is changed or gone at the source goes
to the target's trash, where signalbox versions finds it; jobs restore undoes the job. Give --root and --dir as for the transfer that
made the copy. Torrents cannot be refreshed.` + confirmLong,
		Example: `  signalbox jobs refresh nas holiday attic
  signalbox jobs refresh nas holiday attic --dir photos --yes --watch --json`,
		ValidArgsFunction: cli.CompleteEach(completeResources(opts), completeResources(opts), completeDaemons(opts)),
		RunE:              p.runWith(opts, preview, transferRequest),
	}
	if preview {
		cmd.Short = "Preview a refresh"
		cmd.Example = `  signalbox jobs preview refresh nas holiday attic
  signalbox jobs preview refresh nas holiday attic --list-files --json`
		cmd.Long = "Show what is new, changed or gone at the source of a copy."
	}
	cmd.Flags().StringVar(&p.dir, "dir", "", "directory below the target's content root that holds the copy")
	p.addCarrying(cmd, opts)
	p.addPatterns(cmd)
	p.addCommon(cmd, preview)
	return cmd
}

// refreshFacts are the sums of a refresh; none for another job.
func refreshFacts(s *preflight.RefreshSummary, leftOut uint64) [][2]string {
	switch {
	case s == nil:
		return nil
	case *s == preflight.RefreshSummary{} && leftOut > 0:
		return [][2]string{{"changes", "none, but what is left out was not compared"}}
	case *s == preflight.RefreshSummary{}:
		return [][2]string{{"changes", "none: the copy is up to date"}}
	}
	amount := func(n, bytes uint64) string { return fmt.Sprintf("%d (%s)", n, SizeText(bytes)) }
	return [][2]string{{"new", amount(s.New, s.NewBytes)}, {"changed", amount(s.Changed, s.ChangedBytes)}, {"gone", amount(s.Gone, s.GoneBytes)},
		{"attributes only", fmt.Sprint(s.Attributes)}, {"to the target's trash", SizeText(s.TrashBytes)}}
}

func oldVersionsText(v *shape.OldVersions) string {
	if v == nil {
		return ""
	}
	return fmt.Sprintf("%s, %s, in the trash of root %s at %s, until you remove them or they expire; `signalbox daemon status --config FILE` there shows the path",
		human.Count(uint64(v.Files), "file"), SizeText(v.Bytes), v.Root, v.Daemon)
}
