package archive

import (
	"context"
	"fmt"
	"net/url"
	"slices"

	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// foldersShown is how many folders the preview of a directory names.
const foldersShown = 40

// restoreDirectory shows the preview of a restore of several folders, and starts it after one confirmation.
func restoreDirectory(ctx context.Context, o *cli.Options, c *cli.Client, run *batchRun, id string) error {
	var b cli.Record[shape.Batch]
	if err := c.Get(ctx, cli.APIPath("batches", id), nil, &b); err != nil {
		return err
	}
	if err := awaitBatch(ctx, o, c, &b, "previewing"); err != nil {
		return err
	}
	if !o.JSON && b.V.State == "previewed" {
		if err := showVersionsOfFolders(ctx, o, c, id); err != nil {
			return err
		}
		if err := showBatch(o, &b.V); err != nil {
			return err
		}
	}
	queued, refused := b.V.Counts["queued"].Items, b.V.Counts["refused"].Items
	tooEarly := slices.ContainsFunc(b.V.Preview.Warnings, func(r batch.Remark) bool { return r.Code == batch.CodeNotCopiedYet && r.Items == b.V.Items })
	unchanged := slices.ContainsFunc(b.V.Preview.Warnings, func(r batch.Remark) bool { return r.Code == batch.CodeUnchanged })
	var stop error
	if refused > 0 {
		stop = cli.Exitf(cli.ExitFailed, "%d of %s cannot be restored", refused, human.Count(b.V.Items, "item"))
	}
	switch {
	case b.V.State != "previewed":
		stop = cli.Exitf(cli.ExitFailed, "the preview failed: %s", cli.Dash(cli.Text(b.V.Error)))
	case tooEarly:
		stop = cli.Exitf(cli.ExitFailed, "nothing had been copied at that time; choose a later one")
	case queued+refused == 0 && unchanged:
		o.Out.Say("there is nothing to do: it already equals the latest backup. `signalbox versions list PATH` shows when files were " +
			"replaced or deleted; to get them back, repeat this command with --as-of and an earlier time, such as --as-of 1h")
	case queued+refused == 0:
		o.Out.Say("there is nothing to do")
	case queued == 0:
	case run.dryRun:
		o.Out.Say("`signalbox batches start %s` starts it", cli.ShortID(id))
	default:
		if err := startBatch(ctx, o, c, run, nil, b); err != nil {
			return err
		}
		return stop
	}
	if err := o.Print(cli.Doc("batch", b), nil); err != nil {
		return err
	}
	return stop
}

func showVersionsOfFolders(ctx context.Context, o *cli.Options, c *cli.Client, id string) error {
	items, more, err := cli.List[shape.BatchItem](ctx, c, cli.APIPath("batches", id, "items"), url.Values{}, foldersShown)
	if err != nil {
		return err
	}
	var rows [][]string
	for _, it := range cli.Values(items) {
		from, note := "", ""
		if it.Source != nil {
			from = it.Source.Name
		}
		if it.State != "queued" {
			note = it.State + ": " + cli.Text(it.Why)
		} else if it.Operation == shape.TrashOperation {
			from, note = "", "moves to the trash"
		} else if it.Operation == shape.AttributesOperation {
			from, note = "", cli.Text(it.Reason)
		}
		rows = append(rows, []string{it.Name, sizeText(it.Bytes), from, note})
	}
	if more != nil {
		rows = append(rows, []string{"…", "", "", "`signalbox batches items " + cli.ShortID(id) + "` lists all"})
	}
	if err := o.Out.Table([]string{"INTO", "SIZE", "FROM", "NOTE"}, rows); err != nil {
		return err
	}
	o.Out.Text("")
	return nil
}

func directoryQuestion(b *shape.Batch) string {
	q := fmt.Sprintf("Start to %s (%s, %s)?", b.Title, human.Count(b.Counts["queued"].Items, "item"), sizeText(b.Preview.Carried))
	if b.Preview.Trashed > 0 {
		q += fmt.Sprintf(" What it replaces or removes moves to the trash there: %s.", sizeText(b.Preview.Trashed))
	}
	return q
}
