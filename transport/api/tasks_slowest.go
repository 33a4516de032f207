package api

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/records"
	"signalbox/appliance/kit/fault"
)

const (
	rankingPrefix = "r." // no other cursor has a dot
	// cursorRanks keeps a URL within the 8 KiB that proxies allow.
	cursorRanks = 100
)

// ranking is a search for the slowest tasks. Between requests all of it is in the cursor, so the server keeps nothing.
type ranking struct {
	size    int
	after   records.Rank // the end of the previous page
	reached agent.Cursor // zero before the search and after it
	top     []records.Rank
}

// rank continues a ranking to the end of the filter's time range, or of the reach.
func (a *API) rank(c *call, f task.Filter, k *ranking, r *reach) error {
	f.MinRuntimeMS = k.trim()
	for {
		s, err := search(c.Context(), a.lane, func() (agent.Stretch[records.Rank], error) {
			return a.Records.SlowestTasks(c.Context(), c.project.No, f, k.after, agent.Page{Limit: k.size, Among: a.opts.Stretch, After: k.reached})
		})
		if err != nil {
			return err
		}
		k.top, k.reached = append(k.top, s.Rows...), s.Reached
		r.stretches--
		stops := s.Reached.IsZero() || r.stretches == 0
		if stops || len(k.top) >= 2*k.size {
			f.MinRuntimeMS = k.trim()
		}
		if stops {
			return nil
		}
	}
}

// trim keeps the slowest, and returns the run time that the remaining tasks need to join them. They are older, so they lose a tie.
func (k *ranking) trim() (minRuntimeMS int64) {
	slices.SortFunc(k.top, func(x, y records.Rank) int {
		return cmp.Or(cmp.Compare(y.RuntimeMS, x.RuntimeMS), bytes.Compare(y.ID[:], x.ID[:]))
	})
	if len(k.top) < k.size {
		return 0
	}
	k.top = k.top[:k.size]
	return k.top[k.size-1].RuntimeMS + 1
}

// rankingHeader is followed by the ranks.
type rankingHeader struct {
	Size, Ranks uint16
	After       records.Rank
	ReachedAt   int64
	ReachedID   [16]byte
}

// cursor shortens the page if it cannot carry all ranks.
func (k ranking) cursor() string {
	if len(k.top) > cursorRanks {
		k.size, k.top = cursorRanks, k.top[:cursorRanks]
	}
	header := rankingHeader{uint16(k.size), uint16(len(k.top)), k.after, k.reached.At.UnixMicro(), k.reached.ID}
	data, _ := binary.Append(nil, binary.BigEndian, header) // values of a fixed size cannot fail
	data, _ = binary.Append(data, binary.BigEndian, k.top)
	return rankingPrefix + base64.RawURLEncoding.EncodeToString(data)
}

// resumeRanking takes the cursor of a page or of an unfinished ranking.
func resumeRanking(cursor string, limit int) (ranking, error) {
	text, ok := strings.CutPrefix(cursor, rankingPrefix)
	if !ok {
		return ranking{size: limit, after: records.RankAt(decodeCursor(cursor))}, nil
	}
	data := base64.NewDecoder(base64.RawURLEncoding, strings.NewReader(text))
	var h rankingHeader
	badHeader := binary.Read(data, binary.BigEndian, &h)
	top := make([]records.Rank, min(h.Ranks, cursorRanks))
	badRanks := binary.Read(data, binary.BigEndian, top)
	if badHeader != nil || badRanks != nil || h.Size == 0 {
		return ranking{}, fault.Field("cursor", "invalid; use next_cursor from the previous page")
	}
	return ranking{min(limit, int(h.Size)), h.After, agent.Cursor{At: time.UnixMicro(h.ReachedAt).UTC(), ID: h.ReachedID}, top}, nil
}
