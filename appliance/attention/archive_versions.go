package attention

import (
	"context"
	"fmt"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

// versionsKeyPrefix stands before the resource in the key of a case about corrupt old versions.
const versionsKeyPrefix = "versions-of-"

func (v survey) corruptVersions(ctx context.Context, f *archiveFacts) error {
	list, err := v.src.Archive.Copies.CorruptVersions(ctx, v.limit())
	for _, x := range list {
		c := corruptVersionsAt(f.daemonByID(x.DaemonID), x)
		v.list(condition.CopyCorrupt, c)
		v.addCase(condition.CopyCorrupt, c)
	}
	return err
}

func corruptVersionsAt(d *daemonFacts, x copies.CorruptVersions) Concern {
	place := d.Name
	resource, count := x.Report.GetResource(), int64(x.Report.GetCorruptVersionCount())
	name := resource.GetIdentity().GetDisplayName()
	c := Concern{Key: copyKey(x.DaemonID, versionsKeyPrefix+resource.GetResourceId()), ID: x.DaemonID, Name: name + " at " + place,
		Title: "a copy has corrupt old versions", Reason: "old_versions", Count: count, Since: x.Since}
	files := x.Report.GetCorruptVersion()
	if count > 1 {
		files += fmt.Sprintf(" and %d more, which the daemon's log names,", count-1)
	}
	c.Detail = files + " cannot be restored from " + place + ". Current files are not affected. Check that disk. " +
		"Then put good bytes from another backup in their place, or move them out of the trash, and scrub the copy."
	c.Next = "signalbox copies scrub " + human.ShellWord(name) + " --daemon " + human.ShellWord(d.argument())
	c.stage, c.stageGrows = fmt.Sprintf("%010d", count), true
	c.group, c.sharesCause, c.catchAllsOnly = x.DaemonID.String()+" versions", true, true
	c.headline = "the copy of " + name + " at " + place + " has " + human.Count(count, "corrupt old version")
	c.plural = "{n} copies at " + place + " have corrupt old versions: {names}"
	return c
}

// versionRot is no all-clear, since the versions are usually gone and not repaired.
func (e archiveEnd) versionRot(ctx context.Context, d *daemonFacts, resource string) (notify.Ending, error) {
	may, err := e.v.src.Archive.Copies.MayHaveCorruptVersions(ctx, d.No, resource)
	if may || err != nil {
		return notKnownYet, err
	}
	return removed("", "The corrupt old versions have expired, or were removed or replaced."), nil
}
