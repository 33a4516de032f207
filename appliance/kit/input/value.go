package input

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unicode"
)

// ErrComment is the refusal of a value that seems to end in the comment of an env file.
var ErrComment = errors.New("has a comment at its end")

// Bare refuses a value that still carries the syntax of the env file it came from. A shell removes quotes, comments and
// spaces; "docker run --env-file" keeps them, and a shell keeps the CR of a file saved on Windows.
func Bare(value string) error {
	switch {
	case strings.HasPrefix(value, byteOrderMark):
		return errors.New("has a byte order mark at its start")
	case strings.IndexAny(value, `"'“„‘`) == 0:
		return errors.New("has a quotation mark at its start")
	case strings.Contains(value, "\r"):
		return errors.New("has a carriage return, as from a file with Windows line ends")
	case strings.TrimLeftFunc(value, unicode.IsSpace) != value:
		return errors.New("has white space at its start")
	case strings.TrimRightFunc(value, unicode.IsSpace) != value:
		return errors.New("has white space at its end")
	case strings.Contains(value, " # "):
		return ErrComment
	}
	return Check(value)
}

// Token is what counts of a token that two programs share: not the byte order mark of its file, nor quotes around it, which
// the env file of one side may have kept and that of the other removed.
func Token(token string) string {
	token = WithoutMark(token)
	if n := len(token); n > 2 && token[0] == token[n-1] && (token[0] == '"' || token[0] == '\'') {
		return token[1 : n-1]
	}
	return token
}

var unexpanded = regexp.MustCompile(`^~(?:$|[\w.-]*/)|^\$\w|\$\{`)

// BarePath is Bare for a path, which may also hold a ~ or a variable that no shell has expanded.
func BarePath(path string) error {
	if found := unexpanded.FindString(path); found != "" {
		return fmt.Errorf("has a %c that only a shell expands: write the path in full", found[0])
	}
	return Bare(path)
}

// Path is BarePath, except that a path that exists exactly as written passes. A path is never corrected: if there is data
// under the odd name, the corrected one would start a new, empty directory beside it.
func Path(path string) error {
	err := BarePath(path)
	if err == nil || exists(path) {
		return nil
	}
	// A new file may lie in an old directory with an odd name. A directory called ~ only shows that the mistake was made before.
	if dir := filepath.Dir(path); dir != "~" && BarePath(dir) != nil && exists(dir) {
		return BarePath(filepath.Base(path))
	}
	return err
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
