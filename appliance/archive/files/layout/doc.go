// Package layout is the transfer layout on disk (archive 7.1 to 7.3): the names of job directories and their files, the checks of
// manifest and marker, and the check of a whole job directory without any job at hand.
//
// All work goes through a *beneath.Root. Failures are *beneath.Error (also for what no kernel said: Op is then Op of
// this package) or *pathrule.Error.
package layout

import (
	"fmt"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
)

// Op names the work of this package in errors.
const Op beneath.Op = "job directory"

const (
	manifestInvalid = pb.ErrorCode_ERROR_CODE_MANIFEST_INVALID
	integrity       = pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE
)

func failure(code pb.ErrorCode, name, format string, args ...any) error {
	return &beneath.Error{Code: code, Op: Op, Path: name, Err: fmt.Errorf(format, args...)}
}

func invalid(name, format string, args ...any) error {
	return failure(manifestInvalid, name, format, args...)
}
