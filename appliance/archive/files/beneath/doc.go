// Package beneath gives access to one directory tree through an open handle of its root: every operation names a path
// relative to that handle, is resolved beneath it, and refuses symbolic links in every component (archive 7.4).
//
// A *Root stays bound to the directory that was opened. When another file system is mounted over it, or it is unmounted,
// operations still reach the old directory or fail; they never reach what took its place. Verify reports whether the
// configured path still leads to the same directory. After ReleaseWhenIdle it is bound to that directory without keeping it open.
//
// Paths are relative and separated by "/"; "" and "." name the root itself. Names are bytes: nothing is normalized.
// All failures are *Error with a code of the protocol. Operations block for as long as the file system does.
//
// Names and the texts of links are taken and given as pathrule.Spell writes them, so no other package sees a name that is
// not text.
package beneath
