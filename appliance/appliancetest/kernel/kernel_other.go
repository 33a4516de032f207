//go:build !linux

package kernel

import (
	"errors"
	"os"
)

const GetFlags, SetFlags = 0, 0

func MountTmpfs(_, _ string) error { return errors.ErrUnsupported }
func Bind(_, _ string) error       { return errors.ErrUnsupported }
func MakeReadOnly(string) error    { return errors.ErrUnsupported }
func Detach(string) error          { return errors.ErrUnsupported }
func SetThreadUser(uintptr) error  { return errors.ErrUnsupported }
func Fdatasync(f *os.File) error   { return f.Sync() }

func ShutDownFileSystem(*os.File) error { return errors.ErrUnsupported }
