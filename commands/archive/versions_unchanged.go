package archive

import (
	"context"
	"net/url"
	"slices"
	"time"

	"signalbox/appliance/archive/control/preflight"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// changesNoFile reports a preview that has compared all its files, and found them equal.
func changesNoFile(v *shape.Preview) bool {
	s := &v.Summary
	return s.Requested > 0 && s.Transfer+s.LeftOut+s.Deferred == 0 && s.Refresh != nil && *s.Refresh == preflight.RefreshSummary{}
}

// unchangedRestore explains a restore that would change no file.
type unchangedRestore struct {
	request shape.NewRestore
	preview *shape.RestorePreview
	flags   string // of the user, for the command that is suggested
}

// explain reports whether the path is one file, for which a job has nothing to do. A folder may still lack an empty directory.
func (u unchangedRestore) explain(ctx context.Context, o *cli.Options, c *cli.Client, v *shape.Preview) (isFile bool) {
	backup := "the latest backup"
	if u.request.AsOf != "" {
		backup = "the backup as of " + cli.Moment(u.preview.AsOf.Std())
	}
	path := cli.ShellQuote(u.request.Path)
	if isFile = u.isFile(ctx, c, v); isFile {
		o.Out.Say("%s already equals %s, so there is nothing to restore", path, backup)
	} else {
		o.Out.Say("the files of %s already equal %s", path, backup)
	}
	switch until, complete := u.previous(ctx, c); {
	case !complete:
		o.Out.Say("`signalbox versions list %s` lists the older versions", path)
	case until.IsZero():
		o.Out.Say("there is no older version under this path; if the backed-up directory was renamed or moved, " +
			"run `signalbox versions list PATH` with the old path")
	default:
		o.Out.Say("for the previous version, run: signalbox versions restore %s --as-of %s%s", path, until.Local().Format(time.RFC3339Nano), u.flags)
	}
	return isFile
}

func (u unchangedRestore) isFile(ctx context.Context, c *cli.Client, v *shape.Preview) bool {
	if v.Summary.Requested != 1 {
		return false
	}
	files, _, _ := cli.List[shape.PlannedFile](ctx, c, cli.APIPath("job-previews", v.ID, "files"), url.Values{}, allPlanned) // without them the user is asked
	return slices.ContainsFunc(cli.Values(files), func(f shape.PlannedFile) bool { return f.Path == u.preview.Path })
}

// previous is the last time at which a copy had an older version; zero if it had none.
func (u unchangedRestore) previous(ctx context.Context, c *cli.Client) (until time.Time, complete bool) {
	var page shape.VersionPage
	query := shape.VersionsQuery{Path: u.request.Path, Daemon: u.request.From}
	if err := patiently(c).Get(ctx, "/archive/versions", bind.Values(query), &page); err != nil {
		return until, false
	}
	for _, v := range page.Items {
		if t := v.Until.Std(); t.After(until) && t.Before(u.preview.AsOf.Std()) {
			until = t
		}
	}
	return until, page.NextCursor == nil && (len(page.Unasked) == 0 || !until.IsZero())
}
