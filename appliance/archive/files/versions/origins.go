package versions

import (
	"maps"
	"path"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/wire/valid"
)

// originsFile has the origins of all folders of a root, so that recording many takes one write.
const originsFile = beneath.ControlDir + "/origins.json"

// changingOrigins is held from reading such a file to replacing it.
var changingOrigins sync.Mutex

// Origins reads where the folders of a root came from. What is damaged counts as unknown, which must not stop a restore.
func Origins(root *beneath.Root) ([]*pb.FolderOrigin, error) {
	text, err := root.ReadFile(originsFile, maxLog)
	if beneath.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var list pb.OriginList
	if (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(text, &list) != nil {
		return nil, nil
	}
	return slices.DeleteFunc(list.Entries, func(o *pb.FolderOrigin) bool { return valid.Message(o) != nil }), nil
}

// RecordOrigins adds what control reports. It writes nothing if that is no news.
func RecordOrigins(root *beneath.Root, news []*pb.FolderOrigin, now time.Time) error {
	return changeOrigins(root, func(all map[string]*pb.FolderOrigin) (changed bool) {
		for _, reported := range news {
			old := all[reported.GetPath()]
			switch {
			case reported.GetMissingSince() == nil:
				all[reported.GetPath()] = merge(old, reported, now)
			case old != nil && old.GetMissingSince() == nil && archive.AbsenceAt(old, archive.Latest) == nil:
				old.MissingSince, old.Present = reported.GetMissingSince(), false
				changed = true
			}
			changed = changed || !proto.Equal(old, all[reported.GetPath()])
		}
		return changed
	})
}

// merge keeps the history of old, which may be nil.
func merge(old, reported *pb.FolderOrigin, now time.Time) *pb.FolderOrigin {
	o := proto.CloneOf(reported)
	o.Fingerprint, o.CaughtUp = "", false
	if old.GetHeldSince() != nil && !reported.GetCaughtUp() {
		o.HeldSince = old.GetHeldSince()
	}
	var next *pb.SourceAbsence
	if len(o.Absences) > 0 {
		next = o.Absences[0]
	}
	o.FormerNames, o.Absences = old.GetFormerNames(), proto.CloneOf(old).GetAbsences()
	open := archive.AbsenceAt(o, archive.Latest)
	if next == nil && !o.GetPresent() || next != nil && open != nil && sameDirectories(open, next) {
		return o
	}
	if open != nil {
		open.Until = timestamppb.New(now)
	}
	if next == nil {
		return o
	}
	if open != nil || archive.IsEmptied(next) { // that is held against the logs, so it goes by their clock
		next.Since = timestamppb.New(now)
	}
	o.Absences = newest(append(o.Absences, next))
	return o
}

func sameDirectories(a, b *pb.SourceAbsence) bool {
	return slices.EqualFunc(a.GetDirectories(), b.GetDirectories(), func(x, y *pb.DirectoryState) bool { return proto.Equal(x, y) })
}

// EndRefilled ends each time in which a folder was emptied at the first job that changed its files. Control reports that end later,
// or never if it is lost, and no restore may hide the new files meanwhile.
func EndRefilled(o *pb.FolderOrigin, logs []*Log) {
	for _, a := range o.GetAbsences() {
		i := slices.IndexFunc(logs, func(l *Log) bool { return (l.First || len(l.Changes) > 0) && l.At.After(a.GetSince().AsTime()) })
		if archive.IsEmptied(a) && i >= 0 && (a.Until == nil || logs[i].At.Before(a.GetUntil().AsTime())) {
			a.Until = timestamppb.New(logs[i].At)
		}
	}
}

func newest[T any](list []T) []T { return list[max(len(list)-valid.MaxOriginEvents, 0):] }

// RenameOrigin gives the origin of a folder to its new name. It finishes an interrupted call.
func RenameOrigin(root *beneath.Root, from, to string, now time.Time) error {
	return changeOrigins(root, func(all map[string]*pb.FolderOrigin) bool {
		o := all[from]
		if o == nil {
			return false
		}
		o.Path = to
		o.FormerNames = newest(append(o.FormerNames, &pb.FormerName{Name: path.Base(from), Until: timestamppb.New(now)}))
		// What looked like a deletion was this rename.
		o.Absences = slices.DeleteFunc(o.Absences, func(a *pb.SourceAbsence) bool { return a.Until == nil })
		delete(all, from)
		all[to] = o
		return true
	})
}

func changeOrigins(root *beneath.Root, change func(byPath map[string]*pb.FolderOrigin) (changed bool)) error {
	changingOrigins.Lock()
	defer changingOrigins.Unlock()
	old, err := Origins(root)
	if err != nil {
		return err
	}
	all := map[string]*pb.FolderOrigin{}
	for _, o := range old {
		all[o.GetPath()] = o
	}
	if !change(all) {
		return nil
	}
	var list pb.OriginList
	for _, name := range slices.Sorted(maps.Keys(all)) {
		list.Entries = append(list.Entries, all[name])
	}
	text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(&list)
	if err != nil {
		return err
	}
	return replaceFile(root, originsFile, text)
}

func replaceFile(root *beneath.Root, name string, text []byte) error {
	next := name + ".new"
	if err := root.Unlink(next); err != nil && !beneath.IsNotFound(err) {
		return err
	}
	if _, err := layout.WriteAtomic(root, next, text); err != nil {
		return err
	}
	if err := root.Replace(next, name); err != nil {
		return err
	}
	_, err := root.SyncDir(path.Dir(name))
	return err
}
