package archive

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/commands/cli"
)

// keepOutOfSyncthing has Syncthing ignore the daemon's working files. It would carry the directory's mark to other machines and
// theirs back, and each daemon would then take its directory for another disk.
func (j *join) keepOutOfSyncthing() {
	file, added, err := ignoreInSyncthing(j.end.dir.Path)
	switch {
	case err != nil:
		j.Out.Say("warning: Syncthing shares this directory, and must not share Signalbox's working files; add the line %s to %s (%v)",
			beneath.ControlDir, file, err)
	case added:
		j.Out.Say("added %s to %s, so that Syncthing does not share Signalbox's working files", beneath.ControlDir, file)
	}
}

// keepOutOfGit has git ignore them too, or they would be committed, and `git clean` would remove the directory's mark.
func (j *join) keepOutOfGit() {
	file, added, err := ignoreInGit(j.end.dir.Path)
	switch {
	case err != nil:
		j.Out.Say("warning: this directory is in a git repository, which must ignore Signalbox's working files; add the line %s to %s (%v)",
			beneath.ControlDir, file, err)
	case added:
		j.Out.Say("added %s to %s, so that git ignores Signalbox's working files", beneath.ControlDir, file)
	}
}

// ignoreInGit is ignoreInSyncthing for a repository.
func ignoreInGit(dir string) (file string, added bool, err error) {
	return ignoreIn(dir, ".git", ".git/info/exclude")
}

// ignoreInSyncthing appends to the ignore file of the Syncthing folder that holds dir. file is "" if there is no such folder.
func ignoreInSyncthing(dir string) (file string, added bool, err error) {
	return ignoreIn(dir, ".stfolder", ".stignore")
}

func ignoreIn(dir, marker, ignoreFile string) (file string, added bool, err error) {
	for !cli.Exists(filepath.Join(dir, marker)) {
		if dir == filepath.Dir(dir) {
			return "", false, nil
		}
		dir = filepath.Dir(dir)
	}
	file = filepath.Join(dir, ignoreFile)
	patterns, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return file, false, err
	}
	if bytes.Contains(patterns, []byte(beneath.ControlDir)) {
		return file, false, nil
	}
	line := beneath.ControlDir + "\n"
	if len(patterns) > 0 && !bytes.HasSuffix(patterns, []byte("\n")) {
		line = "\n" + line
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return file, false, err
	}
	_, err = f.WriteString(line)
	err = errors.Join(err, f.Sync(), f.Close())
	return file, err == nil, err
}
