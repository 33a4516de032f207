package shape

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/preflight"
)

// ProtoEnum names a value of an enum of the daemon protocol: in lower case, without the enum's prefix.
type ProtoEnum[E interface {
	~int32
	protoreflect.Enum
}] string

// The enums that requests use.
type (
	JobState          = ProtoEnum[pb.JobState]
	JobOperation      = ProtoEnum[pb.JobOperation]
	RouteKind         = ProtoEnum[pb.RouteKind]
	VerifyLevel       = ProtoEnum[pb.VerifyLevel]
	SparsePolicy      = ProtoEnum[pb.SparsePolicy]
	PartfileMode      = ProtoEnum[pb.PartfileMode]
	ConflictPolicy    = ProtoEnum[pb.ConflictPolicy]
	QuiescePolicy     = ProtoEnum[pb.QuiescePolicy]
	ActivationPolicy  = ProtoEnum[pb.ActivationPolicy]
	CleanupPolicy     = ProtoEnum[pb.CleanupPolicy]
	MaterializeMethod = ProtoEnum[pb.MaterializeMethod]
)

// Values implements bind.Enum. It skips the first value, which means "unspecified".
func (ProtoEnum[E]) Values() (names []string) {
	values := E(0).Descriptor().Values()
	for i := 1; i < values.Len(); i++ {
		names = append(names, archive.Word(E(values.Get(i).Number())))
	}
	return names
}

// Proto is the named value, or 0 for an empty or unknown name.
func (name ProtoEnum[E]) Proto() E {
	return E(E(0).Descriptor().Values().Get(slices.Index(name.Values(), string(name)) + 1).Number())
}

// These choices let the empty string through to the service, which has its own response to it.
type (
	PreviewOperation string
	BatchOperation   string
	Resolution       string
	QueuePosition    string
)

// Check implements bind.Checker.
func (s PreviewOperation) Check() error { return emptyOrOneOf(string(s), JobOperation(s).Values()...) }

// Check implements bind.Checker.
func (s BatchOperation) Check() error {
	return emptyOrOneOf(string(s), "transfer", "move", "refresh", "adopt", "evict")
}

// Check implements bind.Checker.
func (s Resolution) Check() error { return emptyOrOneOf(string(s), "resume", "complete", "abandon") }

// Check implements bind.Checker.
func (s QueuePosition) Check() error { return emptyOrOneOf(string(s), "first", "last") }

func emptyOrOneOf(s string, choices ...string) error {
	if s != "" && !slices.Contains(choices, s) {
		return errors.New("must be one of " + strings.Join(choices, ", "))
	}
	return nil
}

// Comma-separated filters.
type (
	VerdictList string
	ChangeList  string
)

// Split returns the verdicts.
func (s VerdictList) Split() []copies.Verdict { return splitCommas[copies.Verdict](string(s)) }

// Check implements bind.Checker.
func (s VerdictList) Check() error { return checkCommaList(s.Split(), copies.Verdicts()...) }

// Split returns the changes.
func (s ChangeList) Split() []preflight.Change { return splitCommas[preflight.Change](string(s)) }

// Check implements bind.Checker.
func (s ChangeList) Check() error {
	return checkCommaList(s.Split(), preflight.Added, preflight.Changed, preflight.Gone, preflight.Attributes, preflight.LeftOut)
}

func splitCommas[T ~string](s string) (list []T) {
	if s == "" {
		return nil
	}
	for item := range strings.SplitSeq(s, ",") {
		list = append(list, T(item))
	}
	return list
}

func checkCommaList[T ~string](list []T, known ...T) error {
	if !slices.ContainsFunc(list, func(item T) bool { return !slices.Contains(known, item) }) {
		return nil
	}
	rule := "must be a list of "
	for _, item := range known {
		rule += string(item) + ", "
	}
	return errors.New(rule + "separated by commas")
}

// These numbers have separate messages for their lower bound, which is in the field's tag, and their upper bound.
type (
	VerificationAge int64 // seconds
	TrashRetention  int64 // seconds
	HistoryDays     int64
)

// Check implements bind.Checker.
func (n VerificationAge) Check() error { return checkAtMost(int64(n), 100*365*24*3600) }

// Check implements bind.Checker.
func (n TrashRetention) Check() error {
	return checkAtMost(int64(n), int64(archive.MaxTrashRetention/time.Second))
}

// Check implements bind.Checker.
func (n HistoryDays) Check() error { return checkAtMost(int64(n), inventory.HistoryDays) }

func checkAtMost(n, limit int64) error {
	if n > limit {
		return fmt.Errorf("must be at most %d", limit)
	}
	return nil
}

// PositiveInt is an integer of at least 1.
type PositiveInt int

// Check implements bind.Checker.
func (n PositiveInt) Check() error { return checkPositive(int64(n)) }

func checkPositive(n int64) error {
	if n < 1 {
		return errors.New("must be at least 1")
	}
	return nil
}

// ItemNumber identifies an item of a batch.
type ItemNumber int64

// Check implements bind.Checker.
func (n ItemNumber) Check() error { return checkPositive(int64(n)) }

// IndexCursor is the cursor of a list whose rows are numbered.
type IndexCursor string

// Check implements bind.Checker.
func (s IndexCursor) Check() error {
	if s.Or(-1) < 0 {
		return errors.New("must be an integer of at least 0")
	}
	return nil
}

// Or is the number, or absent if there is none.
func (s IndexCursor) Or(absent int64) int64 {
	if n, err := strconv.ParseInt(string(s), 10, 64); err == nil {
		return n
	}
	return absent
}
