package commands

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/term"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// batchCounts is "3 queued, 1 done".
func batchCounts(b *shape.Batch) string {
	var parts []string
	for _, state := range batch.ItemStates {
		if n := b.Counts[string(state)].Items; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, state))
		}
	}
	return dash(strings.Join(parts, ", "))
}

func batchState(b *shape.Batch) string {
	if b.Paused && b.EndedAt == nil {
		return b.State + ", paused"
	}
	return b.State
}

func (o *options) showBatch(b *shape.Batch) error {
	v, toDo, carry, trash := &b.Preview, "", "", ""
	if q := b.Counts["queued"]; q.Items > 0 {
		toDo = human.Count(uint64(q.Items), "resource") + ", " + sizeText(q.Bytes)
	}
	if b.State == "previewed" && v.Carried > 0 {
		carry = sizeText(v.Carried)
	}
	if v.Trashed > 0 {
		trash = sizeText(v.Trashed)
	}
	counts := batchCounts(b)
	if b.State == "previewed" {
		counts = strings.Replace(counts, "queued", "ready", 1)
	}
	if err := o.out.facts([2]string{"batch", b.ID}, [2]string{"title", b.Title}, [2]string{"state", batchState(b)}, [2]string{"items", counts},
		[2]string{"to do", toDo}, [2]string{o.archiveLabel("to carry"), carry}, [2]string{"to the target's trash", trash},
		[2]string{"hours", text(b.Hours)},
		[2]string{"next item", text(b.Waits)}, [2]string{"error", text(b.Error)}, [2]string{"started", o.out.when(b.StartedAt)},
		[2]string{"ended", o.out.when(b.EndedAt)}); err != nil || b.State != "previewed" {
		return err
	}
	var rows [][]string
	for _, s := range v.Space {
		rows = append(rows, []string{s.Daemon, s.Root, sizeText(s.Stays), sizeText(s.Passing), sizeText(s.Queued), keepFreeText(s.KeepFree), sizeText(s.Free)})
	}
	if len(rows) > 0 {
		o.out.text("")
		if err := o.out.table([]string{"DAEMON", "ROOT", "NEEDS", "MEANWHILE", "QUEUED BEFORE", "KEEPS FREE", "FREE"}, rows); err != nil {
			return err
		}
	}
	for _, s := range v.Space {
		if s.Short > 0 {
			o.out.text("warning: root %s of %s is %s short; %s will wait for space", oneLine(s.Root), oneLine(s.Daemon),
				sizeText(s.Short), human.Count(uint64(s.Unfit), "item"))
		}
	}
	o.remarks("warning", v.Warnings)
	o.remarks("conflict", v.Conflicts)
	if len(v.Conflicts) > 0 {
		o.out.say("items with conflicts are left out; `signalbox batches items %s --state refused` lists them", shortID(b.ID))
	}
	return nil
}

func (o *options) remarks(kind string, list []batch.Remark) {
	for _, r := range list {
		if r.Items == 0 {
			o.out.text("%s: %s", kind, oneLine(r.Text))
			continue
		}
		who := r.First
		if r.Items > 1 {
			who += fmt.Sprintf(" and %d more", r.Items-1)
		}
		o.out.text("%s: %s: %s", kind, oneLine(who), oneLine(r.Text))
	}
}

// batchPatience is the longest wait of one request, and so how often progress is told.
const batchPatience = 5

// awaitBatch reads the batch until it has left the state, and tells how far it is.
func (o *options) awaitBatch(ctx context.Context, c *client, b *record[shape.Batch], state string) error {
	patient, told := *c, ""
	patient.timeout += batchPatience * time.Second
	query := bind.Values(shape.WaitQuery{Wait: batchPatience})
	for b.V.State == state {
		if err := patient.get(ctx, apiPath("batches", b.V.ID), query, b); err != nil || b.V.State != state {
			return err
		}
		line := batchCounts(&b.V)
		if state == "previewing" {
			line = fmt.Sprintf("batch %s: checked %d of %d", shortID(b.V.ID), b.V.Items-b.V.Counts["new"].Items, b.V.Items)
		} else if why := cmp.Or(b.V.Reason, term.WaitReason(text(b.V.Waits))); why != "" && b.V.Counts["running"].Items == 0 {
			line += ": " + why
		}
		if line != told && b.V.Items > 0 {
			told = line
			o.out.say("%s", oneLine(line))
		}
		select {
		case <-time.After(o.retryDelay): // a server that does not wait is not asked without a pause
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// watchBatch waits until the batch is through, and fails unless all of it was done.
func (o *options) watchBatch(ctx context.Context, c *client, b record[shape.Batch]) error {
	if b.V.Operation == "policy" {
		return usagef("the batch of a policy never ends; `signalbox policies show %s` shows its status", b.V.ID)
	}
	if err := o.awaitBatch(ctx, c, &b, "started"); err != nil {
		return err
	}
	if err := o.print(newDoc("batch", b), o.out.line("%s: %s", b.V.State, batchCounts(&b.V))); err != nil {
		return err
	}
	if left := b.V.Items - b.V.Counts["done"].Items - b.V.Counts["skipped"].Items; left > 0 || b.V.State != "finished" {
		if b.V.Counts["failed"].Items > 0 {
			o.sayFailures(ctx, c, b.V.ID)
		}
		exit := exitf(ExitFailed, "%d of %s were not done", left, human.Count(uint64(b.V.Items), "item"))
		exit.hint = fmt.Sprintf("`signalbox batches items %[1]s` says why, and `signalbox batches retry %[1]s` previews them again", shortID(b.V.ID))
		return exit
	}
	return nil
}

// sayFailures tells why the first items have failed. If they cannot be had, the exit's hint says where they are.
func (o *options) sayFailures(ctx context.Context, c *client, id string) {
	items, _, _ := list[shape.BatchItem](ctx, c, apiPath("batches", id, "items"), bind.Values(shape.BatchItemsQuery{State: "failed"}), 10)
	for _, it := range values(items) {
		o.out.say("failed: %s: %s", oneLine(it.Name), oneLine(text(it.Why)))
	}
}

func (o *options) showQueue(q record[shape.ArchiveQueue]) error {
	return o.print(newDoc("queue", q), func() error {
		if q.V.Paused {
			o.out.text("the queue is paused; `signalbox batches resume --all` resumes it")
		}
		var machines, batches [][]string
		for _, m := range q.V.Machines {
			machines = append(machines, []string{m.Name, onlineText(m.Online), itoa(m.Working), itoa(m.Limit)})
		}
		for i, b := range q.V.Batches {
			batches = append(batches, []string{itoa(i + 1), shortID(b.ID), truncate.FitRunes(b.Title, 60), batchCounts(&b), dash(text(b.Waits))})
		}
		if err := o.out.table([]string{"DAEMON", "IS", "AT WORK", "LIMIT"}, machines); err != nil || len(batches) == 0 {
			return err
		}
		o.out.text("")
		return o.out.table([]string{"PLACE", "BATCH", "TITLE", "ITEMS", "NEXT ITEM"}, batches)
	})
}
