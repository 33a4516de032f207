package celeryevent

import "signalbox/appliance/kit/human"

// Skip is the reason for which a message or an event is left out. Zero is none.
type Skip uint8

// The reasons. The first three apply to whole messages.
const (
	NotJSON Skip = iota + 1
	Malformed
	TooLarge
	TooMany
	NoType
	BadHostname
	BadTaskID
)

var skipReasons = [...]string{
	NotJSON:     "only JSON is read, so set event_serializer = 'json'",
	Malformed:   "malformed, or with over two million values",
	TooLarge:    "larger than 32 MiB",
	TooMany:     "only the first 10,000 of a message are read",
	NoType:      "the type is missing",
	BadHostname: "the hostname is missing, or longer than 255 characters",
	BadTaskID:   "the task id is not a number, a UUID or text of 1 to 200 characters",
}

// Skipped counts what was left out, by reason.
type Skipped [len(skipReasons)]int64

// Describe says that n messages or events were skipped, and why.
func (s Skip) Describe(n int64) string {
	subject := human.Plural(n, "event was", "events were")
	if s <= TooLarge {
		subject = human.Plural(n, "message was", "messages were")
	}
	return subject + " skipped: " + skipReasons[s]
}
