package folder

import "strings"

// The suffixes of the files that SQLite keeps beside a database.
const (
	WAL     = "-wal"
	Journal = "-journal"
	SHM     = "-shm"
)

// DatabaseOf returns the database that a file belongs to by its name. For any other name it returns that name and false.
func DatabaseOf(name string) (database string, isCompanion bool) {
	for _, suffix := range [...]string{WAL, Journal, SHM} {
		if database, ok := strings.CutSuffix(name, suffix); ok {
			return database, true
		}
	}
	return name, false
}
