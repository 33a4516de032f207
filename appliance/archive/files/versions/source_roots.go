package versions

import (
	"encoding/json"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/wire/valid"
)

const (
	// sourceRootsFile has the history of the roots that the copies came from.
	sourceRootsFile = beneath.ControlDir + "/source-roots.json"
	// maxRootStates is over a year of hourly changes.
	maxRootStates = 10_000
)

// sourceRoots has the states of each, the oldest first.
type sourceRoots map[string][]rootState

type rootState struct {
	Since time.Time `json:"since"`
	Attributes
}

func sourceRootKey(daemon, rootID string) string { return daemon + ":" + rootID }

// readSourceRoots takes what is damaged for unknown, as Origins does.
func readSourceRoots(root *beneath.Root) (sourceRoots, error) {
	text, err := root.ReadFile(sourceRootsFile, maxLog)
	if err != nil && !beneath.IsNotFound(err) {
		return nil, err
	}
	var all sourceRoots
	if json.Unmarshal(text, &all) != nil || all == nil {
		return sourceRoots{}, nil
	}
	return all, nil
}

// AddSourceRoots gives each origin the state of its root at a time, or else the first that is known.
func AddSourceRoots(root *beneath.Root, origins []*pb.FolderOrigin, at time.Time) error {
	all, err := readSourceRoots(root)
	if err != nil {
		return err
	}
	for _, o := range origins {
		states := all[sourceRootKey(o.GetDaemon(), o.GetSourceRootId())]
		if len(states) == 0 {
			continue
		}
		last := len(states) - 1
		for last > 0 && states[last].Since.After(at) {
			last--
		}
		s := states[last]
		state := &pb.DirectoryState{Ownership: &pb.Ownership{Mode: s.Mode, Uid: s.UID, Gid: s.GID}, Mtime: timestamppb.New(s.Mtime)}
		if valid.Message(state) == nil {
			o.SourceRoot, o.SourceRootSince = state, timestamppb.New(s.Since)
		}
	}
	return nil
}

// RecordSourceRoot adds a state, unless that is no news, or the root is not the one that the copies were made of.
func RecordSourceRoot(root *beneath.Root, source *pb.RootOrigin, now time.Time) error {
	changingOrigins.Lock()
	defer changingOrigins.Unlock()
	origins, err := Origins(root)
	if err != nil || !hasMostOriginals(source, origins) {
		return err
	}
	all, err := readSourceRoots(root)
	if err != nil {
		return err
	}
	key, o := sourceRootKey(source.GetDaemon(), source.GetSourceRootId()), source.GetState().GetOwnership()
	next := rootState{now.UTC(), Attributes{Mode: o.GetMode(), UID: o.GetUid(), GID: o.GetGid(), Mtime: source.GetState().GetMtime().AsTime()}}
	states := all[key]
	if n := len(states); n > 0 && states[n-1].sameOwnership(next) && states[n-1].Mtime.Equal(next.Mtime) {
		return nil
	}
	all[key] = thinned(append(states, next))
	text, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return replaceFile(root, sourceRootsFile, text)
}

func (s rootState) sameOwnership(other rootState) bool {
	return s.Mode == other.Mode && s.UID == other.UID && s.GID == other.GID
}

// hasMostOriginals is false for a new disk and for a wiped one. Their mode and time must not pass for the latest of the backup.
func hasMostOriginals(source *pb.RootOrigin, origins []*pb.FolderOrigin) bool {
	present, missing := 0, 0
	for _, o := range origins {
		switch {
		case o.GetDaemon() != source.GetDaemon() || o.GetSourceRootId() != source.GetSourceRootId():
		case o.GetPresent() && o.GetSourceRootMark() == source.GetSourceRootMark():
			present++
		case archive.AbsenceAt(o, archive.Latest) == nil:
			missing++
		}
	}
	return present > missing
}

// thinned makes room by the oldest change of the time alone, since a mode matters more.
func thinned(states []rootState) []rootState {
	if len(states) <= maxRootStates {
		return states
	}
	for i := 1; i < len(states)-1; i++ {
		if states[i].sameOwnership(states[i-1]) {
			return slices.Delete(states, i, i+1)
		}
	}
	return states[1:]
}
