// Package folder compares a folder with its copy file by file. It is pure: it reads no disk and no database. The model is
// described in docs/dev/folders.md.
package folder
