package admin

import (
	"io"
	"os"
	"path/filepath"

	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
)

const sqliteHeader = "SQLite format 3\x00"

// archiveHint is for a user who takes restore for the way to get their own files back.
func archiveHint(path string) string {
	return "this command restores the server's database; to get back your own files, run `signalbox versions restore " +
		human.ShellWord(cli.Absolute(path)) + "`"
}

// refuseOwnFile refuses what cannot be a database, before any question about replacing the server's.
func refuseOwnFile(path string) error {
	refuse := func(code int, format string) error {
		exit := cli.Exitf(code, format, path)
		exit.Hint = archiveHint(path)
		return exit
	}
	info, err := os.Stat(path)
	switch {
	case os.IsNotExist(err):
		return refuse(cli.ExitNotFound, "there is no file %s")
	case err != nil || !info.Mode().IsRegular():
		return nil
	case info.Size() == 0:
		return refuse(cli.ExitConflict, "%s is not a Signalbox database: it is empty")
	}
	f, err := os.Open(path)
	if err != nil {
		return nil // the restore reports it
	}
	defer f.Close()
	header, err := io.ReadAll(io.LimitReader(f, int64(len(sqliteHeader))))
	// A backup whose beginning is destroyed is reported as damaged.
	if err == nil && string(header) != sqliteHeader && filepath.Ext(path) != ".db" {
		return refuse(cli.ExitConflict, "%s is not a Signalbox database")
	}
	return nil
}
