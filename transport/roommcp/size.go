package roommcp

import (
	"net/http"
	"sort"
	"strconv"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/truncate"
	"signalbox/transport"
)

// Hosts such as Codex and Claude Code cut a result near 50 KB without telling the server, so a result stays below that unless the
// endpoint's URL allows more.
const (
	sizeParameter      = "max_result_bytes"
	defaultResultBytes = 40_000
	maxResultBytes     = 64_000_000
	hostMargin         = 1000 // for what a host wraps around a result
	envelopeBytes      = 2000 // for our fields around events or a part
)

// resultBudget is how many bytes of text a result for this request may have.
func resultBudget(r *http.Request) (int, error) {
	query := r.URL.Query()
	if !query.Has(sizeParameter) {
		return defaultResultBytes - hostMargin, nil
	}
	n, err := strconv.Atoi(query.Get(sizeParameter))
	if err != nil || n < defaultResultBytes || n > maxResultBytes {
		return 0, fault.Field(sizeParameter, "must be a whole number from %d to %d", defaultResultBytes, maxResultBytes)
	}
	return n - hostMargin, nil
}

// encoded is for values that always encode: strings, our own structs and JSON that has been parsed.
func encoded(v any) []byte {
	b, _ := transport.EncodeJSON(v)
	return b
}

// fitText returns the longest prefix of whole characters that takes at most budget bytes as a JSON string.
func fitText(s string, budget int) string {
	n := sort.Search(min(len(s), budget), func(n int) bool { return len(encoded(truncate.Bytes(s, n+1))) > budget })
	return truncate.Bytes(s, n)
}
