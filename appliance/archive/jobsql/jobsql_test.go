package jobsql_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"slices"
	"strings"
	"testing"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
	"signalbox/store/storetest"
)

const open = "UNSPECIFIED PENDING PREFLIGHT ASSIGNING ASSIGNED RUNNING STALLED WAITING CANCELLING MANUAL"

// selects has the enum values that each predicate is true of, in numeric order.
var selects = map[string]string{
	jobsql.Open:               open,
	jobsql.Ended:              "COMPLETED FAILED CANCELLED",
	jobsql.Waiting:            "WAITING",
	jobsql.Cancelling:         "CANCELLING",
	jobsql.Manual:             "MANUAL",
	jobsql.Completed:          "COMPLETED",
	jobsql.Failed:             "FAILED",
	jobsql.Cancelled:          "CANCELLED",
	jobsql.PendingOrPreflight: "PENDING PREFLIGHT",
	jobsql.WaitingOrManual:    "WAITING MANUAL",
	jobsql.OpenOrCompleted:    open + " COMPLETED",
	jobsql.CompletedOrFailed:  "COMPLETED FAILED",
	jobsql.Transfer:           "TRANSFER",
	jobsql.Adopt:              "ADOPT",
	jobsql.Evict:              "EVICT",
	jobsql.TransferOrAdopt:    "TRANSFER ADOPT",
	jobsql.ForRetention:       "RETENTION",
	jobsql.LeaseOpen:          "OPEN",
}

func TestPredicatesMatchTheEnums(t *testing.T) {
	enums := map[string]struct {
		prefix string
		names  map[int32]string
	}{
		"state":       {"JOB_STATE_", pb.JobState_name},
		"operation":   {"JOB_OPERATION_", pb.JobOperation_name},
		"wait_reason": {"WAIT_REASON_", pb.WaitReason_name},
	}
	db := storetest.Open(t)
	for predicate, want := range selects {
		column, _, _ := strings.Cut(predicate, " ")
		enum := enums[column]
		if predicate == jobsql.LeaseOpen {
			enum.prefix, enum.names = "LEASE_STATE_", pb.LeaseState_name
		}
		query := fmt.Sprintf("SELECT j.%s FROM (SELECT ? AS %s) j", predicate, column)
		var got []string
		for _, number := range slices.Sorted(maps.Keys(enum.names)) {
			var selected bool
			err := db.View(t.Context(), func(tx store.Reader) error { return tx.QueryRow(query, number).Scan(&selected) })
			if err != nil {
				t.Fatal(err)
			}
			if selected {
				got = append(got, strings.TrimPrefix(enum.names[number], enum.prefix))
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s selects %v, want %s", predicate, got, want)
		}
	}
}

func TestEveryPredicateIsTested(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "jobsql.go", nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(file) {
		text, ok := node.(*ast.BasicLit)
		if ok && selects[strings.Trim(text.Value, "`")] == "" {
			t.Errorf("%s is missing from the table selects", text.Value)
		}
	}
}

func TestPredicatesUseThePartialIndexes(t *testing.T) {
	db := storetest.Open(t)
	const jobs = `SELECT id FROM archive_jobs j WHERE j.`
	storetest.Indexed(t, db, jobs+jobsql.Open, "archive_jobs_open")
	storetest.Indexed(t, db, jobs+jobsql.Open+` AND NOT `+jobsql.Manual, "archive_jobs_open")
	storetest.Indexed(t, db, jobs+jobsql.Failed+` AND ended_by_person = 0 AND ended_at >= ?`, "archive_jobs_failed")
}
