package litestream

import (
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"strings"
)

func localDir(database string) string {
	return filepath.Join(filepath.Dir(database), "."+filepath.Base(database)+"-litestream")
}

// localFile holds a transaction until Litestream has compacted it and removed it from the replica's level 0.
func localFile(database string, id txid) string {
	return filepath.Join(localDir(database), "ltx", "0", id.fileName())
}

func hasLocal(database string, id txid) bool {
	_, err := os.Stat(localFile(database, id))
	return err == nil
}

// lastLocal is the last transaction that Litestream has taken from the database; 0 without one.
func lastLocal(database string) (last txid) {
	entries, _ := os.ReadDir(filepath.Join(localDir(database), "ltx", "0"))
	for _, e := range entries {
		if f, ok := parseName(e.Name()); ok {
			last = max(last, f.Last)
		}
	}
	return last
}

// parseName reads FIRST-LAST.ltx.
func parseName(name string) (f file, ok bool) {
	ids, whole := strings.CutSuffix(name, ".ltx")
	first, last, _ := strings.Cut(ids, "-")
	ok = whole && f.First.UnmarshalText([]byte(first)) == nil && f.Last.UnmarshalText([]byte(last)) == nil
	return f, ok
}

// endsTheLog reports whether a transaction includes the database's last commit. It compares the position in the write-ahead
// log that its LTX header records with that of SQLite's WAL index.
//
// The server must not call it: closing the index would release that process's locks.
func endsTheLog(database string, id txid) bool {
	const walHeader, frameHeader = 32, 24
	var ltx [72]byte
	var index [40]byte
	if !readHeader(localFile(database, id), ltx[:]) || !readHeader(database+"-shm", index[:]) {
		return false
	}
	pageSize := uint64(binary.BigEndian.Uint32(ltx[8:]))
	offset, size := binary.BigEndian.Uint64(ltx[48:]), binary.BigEndian.Uint64(ltx[56:])
	frames := uint64(binary.NativeEndian.Uint32(index[16:]))
	sameSalt := bytes.Equal(ltx[64:72], index[32:40])
	return sameSalt && offset+size >= walHeader+frames*(frameHeader+pageSize)
}

func readHeader(path string, header []byte) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	_, err = io.ReadFull(f, header)
	return err == nil
}
