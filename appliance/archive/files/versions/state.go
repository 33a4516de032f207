package versions

import (
	"bufio"
	"compress/gzip"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"math"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/pathrule"
)

// stateFile lies among the logs of a folder. It has a line of JSON and then the entries, inside gzip for the sake of its checksum.
const stateFile = "state"

// Entry is a file, link or directory of a copy.
type Entry struct {
	folder.File
	Attributes
	// MissingSince is the first job that found it gone from the copy; zero if none has.
	MissingSince time.Time
}

// State is a copy as jobs have left it, whatever other programs have done to it since.
type State struct {
	stateHeader
	file *beneath.File
}

type stateHeader struct {
	// Since is when the first state of the folder was written. What other programs did before is part of it.
	Since time.Time `json:"since"`
	Job   string    `json:"job,omitempty"` // the last that changed it
	// Log is the newest log that it accounts for. A later one is from a release that keeps no state.
	Log string `json:"log,omitempty"`
}

// storedEntry is followed by its path.
type storedEntry struct {
	Digest         [sha256.Size]byte
	Size           uint64
	Seconds        int64
	MissingMicros  int64
	Nanos          uint32
	Mode, UID, GID uint32
	PathBytes      uint16
	Kind           folder.Kind
}

// OpenState returns nil if a folder has no state, or one that is damaged or outdated. The log of exceptJob does not outdate it.
func OpenState(root *beneath.Root, folderPath, exceptJob string) (*State, error) {
	file, err := root.Open(path.Join(dirOf(folderPath), stateFile))
	if beneath.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	newest, err := newestLog(root, folderPath, exceptJob)
	s := &State{file: file}
	if err != nil || s.each(func(Entry) error { return nil }) != nil || newest > s.Log {
		return nil, errors.Join(err, file.Close())
	}
	return s, nil
}

// Close may be called on a nil State.
func (s *State) Close() {
	if s != nil {
		_ = s.file.Close() // it was only read
	}
}

func newestLog(root *beneath.Root, folderPath, exceptJob string) (string, error) {
	names, err := namesIn(root, dirOf(folderPath))
	for _, name := range slices.Backward(names) {
		if exceptJob == "" || !strings.HasSuffix(name, exceptJob+".json") {
			return name, err
		}
	}
	return "", err
}

func (s *State) each(visit func(Entry) error) error {
	return readState(io.NewSectionReader(s.file, 0, math.MaxInt64), &s.stateHeader, visit)
}

var errDamagedState = errors.New("the recorded state of the folder is damaged")

func readState(from io.Reader, h *stateHeader, visit func(Entry) error) error {
	unzipped, err := gzip.NewReader(bufio.NewReaderSize(from, 64<<10))
	if err != nil {
		return err
	}
	in := bufio.NewReader(unzipped)
	line, err := in.ReadSlice('\n')
	if err != nil {
		return err
	}
	if err := json.Unmarshal(line, h); err != nil {
		return err
	}
	var last *Entry
	for {
		if _, err := in.Peek(1); err == io.EOF {
			return nil
		}
		e, err := readEntry(in)
		if err != nil {
			return err
		}
		if last != nil && compareEntries(last, &e) >= 0 || e.Path != "" && pathrule.CheckSpelled(e.Path) != nil {
			return errDamagedState
		}
		if err := visit(e); err != nil {
			return err
		}
		last = &e
	}
}

func readEntry(in io.Reader) (Entry, error) {
	var stored storedEntry
	if err := binary.Read(in, binary.BigEndian, &stored); err != nil {
		return Entry{}, err
	}
	name := make([]byte, stored.PathBytes)
	if _, err := io.ReadFull(in, name); err != nil {
		return Entry{}, err
	}
	mtime := time.Unix(stored.Seconds, int64(stored.Nanos)).UTC()
	e := Entry{File: folder.File{Path: string(name), Size: stored.Size, Digest: stored.Digest, Kind: stored.Kind},
		Attributes: Attributes{Mode: stored.Mode, UID: stored.UID, GID: stored.GID, Mtime: mtime}}
	if stored.MissingMicros != 0 {
		e.MissingSince = time.UnixMicro(stored.MissingMicros).UTC()
	}
	return e, nil
}

func writeEntry(out io.Writer, e *Entry) error {
	stored := storedEntry{Digest: e.Digest, Size: e.Size, Kind: e.Kind, Mode: e.Mode, UID: e.UID, GID: e.GID,
		Seconds: e.Mtime.Unix(), Nanos: uint32(e.Mtime.Nanosecond()), PathBytes: uint16(len(e.Path))}
	if !e.MissingSince.IsZero() {
		stored.MissingMicros = e.MissingSince.UnixMicro()
	}
	if err := binary.Write(out, binary.BigEndian, &stored); err != nil {
		return err
	}
	_, err := io.WriteString(out, e.Path)
	return err
}

// entrySource calls put for each entry, in the order of compareEntries.
type entrySource func(put func(*Entry) error) error

func encodeState(to io.Writer, h stateHeader, entries entrySource) error {
	buffered := bufio.NewWriterSize(to, 64<<10)
	out, err := gzip.NewWriterLevel(buffered, gzip.NoCompression)
	if err != nil {
		return err
	}
	if err := json.NewEncoder(out).Encode(h); err != nil {
		return err
	}
	if err := entries(func(e *Entry) error { return writeEntry(out, e) }); err != nil {
		return err
	}
	if err := out.Close(); err != nil {
		return err
	}
	return buffered.Flush()
}

// writingState keeps two writers from sharing a temporary file.
var writingState sync.Mutex

// writeState does not flush. A state that a power cut damages or takes back counts as none, and restores then say what they cannot know.
func writeState(root *beneath.Root, folderPath string, h stateHeader, entries entrySource) error {
	dir := dirOf(folderPath)
	if _, err := root.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	writingState.Lock()
	defer writingState.Unlock()
	temp := path.Join(dir, stateFile+".new")
	if err := root.Unlink(temp); err != nil && !beneath.IsNotFound(err) {
		return err
	}
	file, err := root.Create(temp, 0o600)
	if err != nil {
		return err
	}
	err = errors.Join(encodeState(io.NewOffsetWriter(file, 0), h, entries), file.Close())
	if err == nil {
		err = root.Replace(temp, path.Join(dir, stateFile))
	}
	if err != nil {
		_ = root.Unlink(temp) // the first error is the one to report
	}
	return err
}

// carryStateOver keeps a state current after the log of a job that has changed no entry.
func carryStateOver(root *beneath.Root, folderPath, job string) error {
	s, err := OpenState(root, folderPath, job)
	if s == nil {
		return err
	}
	defer s.Close()
	h := s.stateHeader
	if h.Log, err = newestLog(root, folderPath, ""); err != nil {
		return err
	}
	return writeState(root, folderPath, h, func(put func(*Entry) error) error {
		return s.each(func(e Entry) error { return put(&e) })
	})
}

// moveState gives the state of a folder, if it has one, to its new name.
func moveState(root *beneath.Root, from, to string) error {
	old := path.Join(dirOf(from), stateFile)
	if _, err := root.Lstat(old); beneath.IsNotFound(err) {
		return nil
	}
	if err := makeDir(root, dirOf(to)); err != nil {
		return err
	}
	return root.Replace(old, path.Join(dirOf(to), stateFile))
}
