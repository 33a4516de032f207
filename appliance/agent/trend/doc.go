// Package trend keeps numbers over time: how many tasks ended and how, how long they ran, how deep the queues were.
//
// Ingest appends one row to a journal in the transaction that stores the events, so each is counted exactly as often as it
// is stored. Fold moves the journal into buckets of four widths. Readers add what is still in the journal, so their numbers
// never depend on when it was last folded.
//
// A bucket is one row with all names of one dimension. The cost of reading depends on the number of steps and names, and both
// are bounded; it does not depend on the number of events.
package trend
