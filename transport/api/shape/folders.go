package shape

import "signalbox/appliance/archive"

// Directory is a directory on a machine.
type Directory struct {
	Machine string `json:"machine" check:"max=255" limit:"required"`
	Path    string `json:"path" limit:"required,bytes=1024" doc:"Absolute"`
}

// String is MACHINE:PATH.
func (d Directory) String() string { return archive.Directory(d).String() }

// Folder is a directory that is backed up to a destination.
type Folder struct {
	ID      string    `json:"id" doc:"That of its policy"`
	Policy  string    `json:"policy" doc:"The name of its policy"`
	From    Directory `json:"from"`
	To      Directory `json:"to"`
	State   string    `json:"state" doc:"safe, copying, waiting, at_risk or lost"`
	AsOf    *Time     `json:"as_of" doc:"Of a safe one: when it was last checked"`
	Running bool      `json:"running" doc:"A run is under way, or has been asked for"`
	Reason  string    `json:"reason"`
	Next    *string   `json:"next" doc:"A command that helps"`
	Held    bool      `json:"held" doc:"A large change waits for approval"`
	Restore *string   `json:"restore" doc:"While a change waits for approval: the command that undoes it"`
	Advice  []string  `json:"advice" doc:"Sentences about a destination that is away, with the command for each case"`
	Bytes   uint64    `json:"bytes"`

	LastSnapshotAt *Time   `json:"last_snapshot_at" doc:"By the destination's clock; null until it has one"`
	HistoryBytes   *uint64 `json:"history_bytes" doc:"What old versions and deleted files take at the destination; null until it has reported that"`
	Retention      *string `json:"retention" doc:"What the destination keeps, in words"`
}

// FolderCheck chooses the backups to run.
type FolderCheck struct {
	IDs []UUID `json:"ids,omitempty" check:"max=100" doc:"Default: all"`
}

// FolderCopiesQuery names a destination.
type FolderCopiesQuery struct {
	Daemon UUID `json:"daemon" check:"required" doc:"The destination's daemon"`
}

// NewFolder asks for the backup of a directory.
type NewFolder struct {
	From           Directory `json:"from" limit:"required"`
	To             Directory `json:"to" limit:"required" doc:"The copy goes to MACHINE/DIRECTORY below it"`
	SeparateDisks  bool      `json:"separate_disks,omitempty" doc:"The two are on different disks; counts where the daemons cannot tell"`
	Ignore         []string  `json:"ignore,omitempty" check:"max=100" limit:"eachbytes=4096" doc:"Patterns as in .gitignore that a new backup leaves out, beside those of the directory's other backups"`
	Recovering     bool      `json:"recovering,omitempty" doc:"A new backup starts disabled, and needs attention until its policy is enabled"`
	MaxAwaySeconds *int64    `json:"max_away_seconds,omitempty" check:"min=0" doc:"How long the destination may be unplugged or off before an alert, for all backups to it; 0: not at all; absent: as it is"`
}

// The stages of a FolderSetup.
const (
	SetupWaiting   = "waiting"
	SetupPreparing = "preparing"
	SetupDisks     = "disks_unknown"
	SetupDone      = "done"
)

// FolderSetup is how far the backup of a directory is set up.
type FolderSetup struct {
	Stage   string          `json:"stage" doc:"waiting: for daemons; preparing: repeat the request; disks_unknown: repeat it with separate_disks if that is true; done"`
	Waiting []AwaitedDaemon `json:"waiting"`
	ID      *string         `json:"id" doc:"Of the folder, once it is done or max_away_seconds has been set for it"`
}

// AwaitedDaemon is the daemon of a directory, while it is not connected.
type AwaitedDaemon struct {
	Name          string    `json:"name"`
	Directory     Directory `json:"directory"`
	Destination   bool      `json:"destination"`
	ID            *string   `json:"id" doc:"Null until it has joined"`
	WrongToken    bool      `json:"wrong_token,omitempty" doc:"The server refuses its token, so it must join again"`
	MachineJoined bool      `json:"machine_joined,omitempty" doc:"Another daemon of its machine is connected, so it redeems its invitation without the link"`
}

// JoinArguments are those of the signalbox command that lets daemons of one machine join, with the link of the first.
func JoinArguments(link string, daemons ...AwaitedDaemon) []string {
	args := []string{"daemon", "join", link}
	if first := daemons[0]; (first.MachineJoined || first.ID != nil) && !first.WrongToken {
		args = args[:2]
	}
	args = append(args, "--machine", daemons[0].Directory.Machine)
	for _, d := range daemons {
		flag := "--folder"
		if d.Destination {
			flag = "--destination"
		}
		args = append(args, flag, d.Directory.Path)
	}
	return args
}
