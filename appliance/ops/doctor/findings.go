package doctor

import (
	"cmp"

	"signalbox/store"
)

const noDetail = "see the server's log"

// Damaged is the result for a database in which damage was found.
func Damaged(f store.Finding) Result {
	return Integrity.Is(Problem, "Damage was found in the database, and no full check has passed since (%s).", cmp.Or(f.Detail, noDetail)).
		Do("Check the disk and run `signalbox db check`. If that finds damage, stop the server and restore a backup with `signalbox restore FILE`.")
}

// AuditBroken is the result for an audit log in which a break was found.
func AuditBroken(f store.Finding) Result {
	return AuditChain.Is(Problem, "The audit log was changed outside Signalbox (%s).", cmp.Or(f.Detail, noDetail)).
		Do("Compare it with a backup, and find out who can write to the database. This is listed until `signalbox audit verify` passes.")
}

func lookAtFindings(database string) (r Report) {
	findings := store.NewFindings(database)
	if f := findings.Get(store.Damaged); f != nil {
		r = append(r, Damaged(*f))
	}
	if f := findings.Get(store.AuditBroken); f != nil {
		r = append(r, AuditBroken(*f))
	}
	return r
}
