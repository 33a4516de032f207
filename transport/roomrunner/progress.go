package roomrunner

import (
	"os"
	"strings"
)

const (
	progressFile    = "progress"
	maxProgressFile = 1 << 20 // bytes
)

// readProgress returns the last line that the program has written to $ROOM_PROGRESS; "" for none.
func (j *job) readProgress() string {
	scratch := j.scratch.Load()
	if scratch == nil {
		return ""
	}
	dir, err := os.Open(*scratch)
	if err != nil {
		return ""
	}
	defer closeFiles(dir)
	content, err := readRegular(dir, progressFile, maxProgressFile)
	if err != nil {
		return ""
	}
	text := j.withoutSecrets(string(content))
	return lastBytes(text[strings.LastIndexByte(text, '\n')+1:])
}
