package archive

import (
	"context"
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// restore brings back the files of one directory, and reports whether no destination can have newer ones.
func (r *folderRecovery) restore(ctx context.Context, d archive.Directory) (isComplete bool, err error) {
	active, err := r.activeDestinations(ctx, d)
	if err != nil {
		return false, err
	}
	existing, used := r.existing, ""
	if len(active) == 0 {
		first, err := r.restoreFrom(ctx, d, "", existing)
		if err != nil || len(first.Warnings) == 0 {
			return err == nil, err
		}
		existing, used = "keep", first.Parts[0].From.Name // the other destinations are older, but may have what this one lacks
	}
	for _, pair := range r.pairs {
		if pair.From != d || pair.To.DaemonName() == used || slices.Contains(active, pair.To) {
			continue
		}
		from, err := optionalID(ctx, r.client, KindDaemon, pair.To.DaemonName())
		if err == nil {
			_, err = r.restoreFrom(ctx, d, from, existing)
		}
		if err != nil {
			return false, err
		}
	}
	if len(active) > 0 { // its files are newer than their backups
		_, err = r.restoreFrom(ctx, d, "", "keep")
	}
	return false, err
}

// restoreFrom takes the best destination unless one is given. existing is as the flag.
func (r *folderRecovery) restoreFrom(ctx context.Context, d archive.Directory, from shape.UUID, existing string) (*shape.Restore, error) {
	body := shape.NewRestore{Path: d.String(), From: from, AddOnly: existing == "keep"}
	restore, err := r.preview(ctx, &body)
	if err == nil && restore.V.Sum().Replaced > 0 && existing == "" {
		if body.AddOnly, err = r.askToKeep(d, &restore.V); body.AddOnly {
			restore, err = r.preview(ctx, &body)
		}
	}
	if err != nil {
		return nil, err
	}
	return &restore.V, r.apply(ctx, d, restore)
}

func (r *folderRecovery) apply(ctx context.Context, d archive.Directory, restore cli.Record[shape.Restore]) error {
	r.Warn(restore.V.Warnings)
	all := restore.V.Sum()
	if restore.V.State == "previewed" && all.Files()+all.Touched > 0 {
		if err := r.client.Post(ctx, restoresPath+cli.APIPath(restore.V.ID, "start"), shape.NoFields{}, &restore); err != nil {
			return err
		}
		if err := awaitRestore(ctx, r.Options, r.client, &restore, 0); err != nil {
			return err
		}
	}
	if err := restoreFailure(&restore.V); err != nil {
		return err
	}
	r.Warn(restore.V.Sum().Problems)
	part := restore.V.Parts[0]
	r.Out.Say("%s: %s restored from %s, as of %s", d, human.Count(all.Added+all.Replaced, "file"), cli.OneLine(part.Holder), r.Out.Exact(part.AsOf))
	return nil
}

// activeDestinations are those at which the directory's backups are on.
func (r *folderRecovery) activeDestinations(ctx context.Context, d archive.Directory) (list []archive.Directory, err error) {
	var policies []shape.ArchivePolicy
	if err := r.client.Get(ctx, policiesPath, nil, &policies); err != nil {
		return nil, err
	}
	rows, err := listFolders(ctx, r.client, false)
	for _, f := range cli.Values(rows) {
		if f.From == shape.Directory(d) && slices.ContainsFunc(policies, func(p shape.ArchivePolicy) bool { return p.ID == f.ID && p.Enabled }) {
			list = append(list, archive.Directory(f.To))
		}
	}
	return list, err
}

// preview uses --as-of where a large change leaves the choice to the user, and sets that time in the request.
func (r *folderRecovery) preview(ctx context.Context, body *shape.NewRestore) (restore cli.Record[shape.Restore], err error) {
	err = patiently(r.client).Post(ctx, restoresPath, body, &restore)
	if _, isHeld := fault.Details(err)["pinned"]; isHeld && r.asOf != "" {
		if body.AsOf, err = parseAsOf(r.asOf, r.Now()); err == nil {
			err = patiently(r.client).Post(ctx, restoresPath, body, &restore)
		}
	}
	if err == nil {
		err = awaitRestore(ctx, r.Options, r.client, &restore, 0)
	}
	return restore, err
}

// askToKeep is not answered by --yes: the files may be an installer's defaults, or the user's latest work.
func (r *folderRecovery) askToKeep(d archive.Directory, restore *shape.Restore) (keep bool, err error) {
	differ := human.Plural(restore.Sum().Replaced, "file is there already, and differs", "files are there already, and differ") +
		" from the backup of " + r.Out.Exact(restore.Parts[0].AsOf)
	if !r.Stdio.InIsTerminal {
		return false, &cli.ExitError{Code: cli.ExitUsage, Msg: differ, Hint: "pass --existing replace or --existing keep; `signalbox versions restore " +
			cli.ShellQuote(d.String()) + " --from " + cli.ShellQuote(restore.Parts[0].Holder) + " --dry-run --list-files` lists them"}
	}
	question := "In " + d.String() + ", " + differ + ". Replace them? They move to .archive-control/restores."
	for _, change := range restore.Parts[0].Changes {
		if change.Change == "replaced" {
			r.Out.Say("  %s", cli.OneLine(change.Path))
		}
	}
	return (&cli.Confirmation{}).Ask(r.Options, question) != nil, nil
}
