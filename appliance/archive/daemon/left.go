package daemon

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid"
)

// LeftInPlace is the Detail of a rolled-back MATERIALIZE entry whose file stays because it was edited or replaced.
const LeftInPlace = "left"

// leftInPlace names those files for STEP_CANCELLED, as many as fit in a message; nil if there are none.
func leftInPlace(ctx context.Context, journal Journal) (*pb.ErrorDetail, error) {
	var first JournalEntry
	var names []string
	count, room := 0, valid.MaxErrorMessage-200 // the rest is for the words around the names
	err := journal.List(ctx, func(e JournalEntry) bool {
		if e.State != RolledBack || string(e.Detail) != LeftInPlace {
			return true
		}
		if count++; count == 1 {
			first = e
		}
		name := strconv.Quote(e.Name)
		if room -= len(name) + 2; room >= 0 || count == 1 {
			names = append(names, name)
		}
		return true
	}, pb.JobStep_JOB_STEP_MATERIALIZE)
	if err != nil || count == 0 {
		return nil, err
	}
	list := strings.Join(names, ", ")
	if more := count - len(names); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return valid.Detail(pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, fmt.Sprintf("edited or replaced in root %s: %s", first.RootID, list),
		"root_id", first.RootID, "path", first.Name, "files", strconv.Itoa(count)), nil
}
