package backups

import (
	"path"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
)

// Directories are the two ends of a backup that `folders add` has made. Each has a daemon of its own.
type Directories struct {
	From archive.Directory `json:"from"`
	To   archive.Directory `json:"to"`
	// SeparateDisks was seen or said when it was set up. It counts while the daemons cannot tell, as of an unplugged disk after a reboot.
	SeparateDisks bool `json:"separate_disks,omitempty"`
}

// RootRequest has the destination create the backup's root.
func (d *Directories) RootRequest(id string) *pb.RootRequest {
	return &pb.RootRequest{RootId: id, Machine: d.From.Machine, Directory: path.Base(d.From.Path)}
}

func (d *Directories) source() *pb.BackupSource {
	return &pb.BackupSource{Daemon: d.From.DaemonName(), RootId: d.From.RootID(), Directory: d.From.Path}
}

// AddCommand sets the backup up, also on a destination that has lost it.
func (d *Directories) AddCommand() string {
	return "signalbox folders add " + human.ShellWord(d.From.String()) + " --to " + human.ShellWord(d.To.String())
}

// MaxAwayCommand lets the destination stay in a drawer.
func (d *Directories) MaxAwayCommand() string { return d.AddCommand() + " --max-away 30d" }

// RestoreCommand brings the whole directory back.
func (d *Directories) RestoreCommand() string { return restoreCommand(d.From.String()) }

func restoreCommand(place string) string {
	return "signalbox versions restore " + human.ShellWord(place)
}

// CheckBeside refuses a backup that would copy a destination, or the working files of another backup. Conflict names the other directory.
func (d *Directories) CheckBeside(others []Directories) error {
	if d.From.Overlaps(d.To) {
		return fault.Field("to", "must lie outside the directory that is backed up, and must not contain it")
	}
	for _, other := range others {
		for _, ours := range []archive.Directory{d.From, d.To} {
			if ours.Overlaps(other.From) && (ours != other.From || ours == d.To) {
				return errBackedUp(ours, other.From, ours == d.From)
			}
			if ours.Overlaps(other.To) && (ours != other.To || ours == d.From) {
				return fault.New(fault.Conflict, "%s overlaps %s, which holds backups", ours, other.To)
			}
		}
	}
	return nil
}

func errBackedUp(ours, other archive.Directory, isSource bool) error {
	next := "choose a destination outside it"
	switch {
	case isSource && len(ours.Path) > len(other.Path):
		next = "it needs no backup of its own"
	case isSource:
		next = "add the other directories one by one, or first run `signalbox folders remove " + human.ShellWord(other.String()) +
			"`, after which its old versions can only be extracted"
	}
	return fault.New(fault.Conflict, "%s overlaps %s, which is already backed up; %s", ours, other, next)
}
