package archivestream

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/arrival"
)

// script is a source that answers open, waits for a request if it has frames to send, and sends them.
func script(l *link, frames []byte) error {
	for {
		h, err := l.next()
		if err == nil {
			_, err = l.body(h)
		}
		switch {
		case err != nil:
			return err
		case h.kind == kindOpen:
			if err := l.send(header{kind: kindOK}.append(nil)); err != nil || frames == nil {
				return err
			}
		case h.kind == kindGet:
			go func() { _, _ = io.Copy(io.Discard, l.tls) }()
			return l.send(frames)
		}
	}
}

func frame(k kind, file uint32, offset int64, body string) []byte {
	return header{kind: k, file: file, offset: offset}.with(nil, body)
}

func TestATargetRefusesABrokenSource(t *testing.T) {
	var many []byte
	for i := range uint32(maxBegun + 1) {
		many = append(many, frame(kindData, i+1, 0, "x")...)
	}
	for name, c := range map[string]struct {
		frames     []byte
		code, text string
	}{
		"an unknown kind":    {frame(99, 0, 0, ""), interrupted, "unknown kind"},
		"a huge frame":       {header{kind: kindData, file: 1, length: 1 << 30}.append(nil), interrupted, "1073741824 bytes"},
		"a negative offset":  {frame(kindData, 1, -1, "x"), interrupted, "offset"},
		"another file":       {frame(kindData, 99, 0, "x"), interrupted, "not asked for"},
		"beyond the end":     {frame(kindData, 1, 10, "x"), "MANIFEST_INVALID", "the 10 bytes"},
		"an early end":       {frame(kindEnd, 1, 9, ""), "MANIFEST_INVALID", "the 10 bytes"},
		"backwards":          {append(frame(kindData, 1, 5, "x"), frame(kindData, 1, 5, "x")...), interrupted, "have come before"},
		"kept without check": {frame(kindKept, 1, 10, ""), interrupted, "check"},
		"too many files":     {many, interrupted, "at once"},
		"a request":          {frame(kindGet, 1, 0, "ready.json"), interrupted, "out of turn"},
		"blaming the target": {frame(kindFail, 1, int64(pb.ErrorCode_ERROR_CODE_WRITE_ERROR), "a\x1b\xffb"), "READ_ERROR", "says: a\ufffd\ufffdb"},
	} {
		bubble(t, name, func(t *testing.T, r *rig) {
			r.answer = func(l *link) { _ = script(l, c.frames); <-l.ctx.Done() }
			dir := receiving(t, slices.Repeat([]int64{10}, maxBegun+1)...)
			failsWith(t, r.carry(t.Context(), dir), c.code, c.text)
		})
	}
	for name, c := range map[string]struct {
		frames []byte
		code   string
	}{
		"a large probe file": {frame(kindData, 1, 0, strings.Repeat("x", maxText+1)), "MANIFEST_INVALID"},
		"a hole in it":       {frame(kindData, 1, 5, "x"), interrupted},
	} {
		bubble(t, name, func(t *testing.T, r *rig) {
			r.answer = func(l *link) { _ = script(l, c.frames); <-l.ctx.Done() }
			_, err := r.direct().Fetch(t.Context(), r.route)
			failsWith(t, err, c.code, probeFile)
		})
	}
}

func TestASourceServesOnlyWhatIsAllowed(t *testing.T) {
	const other = "22222222-2222-4222-8222-222222222222-1"
	for _, c := range [][2]string{
		{other, "ready.json"}, {"..", "secret"}, {jobDir + "/../" + other, "ready.json"}, {"", "secret"}, {"", "ready.json"}, {jobDir, probeFile},
		{jobDir, "../" + other + "/ready.json"}, {jobDir, "payload/../../../secret"}, {jobDir, "payload/.."}, {jobDir, "payload"},
		{jobDir, "/secret"}, {jobDir, "notes"}, {jobDir, "payload/link"}, {jobDir, "aux/secret"},
	} {
		bubble(t, c[0]+" "+c[1], func(t *testing.T, r *rig) {
			for _, name := range []string{"secret", "ready.json", "jobs/" + other + "/ready.json", "jobs/" + jobDir + "/notes"} {
				r.put(name, "secret")
			}
			must(t, r.outbox.Symlink("../../../secret", "jobs/"+jobDir+"/payload/link"))
			must(t, r.outbox.Symlink("../..", "jobs/"+jobDir+"/aux"))
			var got []byte
			err := r.direct().use(t.Context(), r.route, c[0], nil, func(in *inbox) error { return in.read(c[1], 100, &got) })
			if err == nil || len(got) > 0 || !strings.Contains(err.Error(), "the other daemon says") {
				t.Errorf("%q, %v", got, err)
			}
		})
	}
	bubble(t, "requests without end", func(t *testing.T, r *rig) {
		r.put("jobs/"+jobDir+"/payload/0", "waits for credit")
		l, err := r.direct().open(t.Context(), r.route, jobDir)
		must(t, err)
		defer l.close(errClosed)
		_ = l.send(bytes.Repeat(frame(kindGet, 1, 0, "payload/0"), maxAsked+filesAtOnce+1))
		_, err = l.next()
		failsWith(t, err, interrupted, "closed")
	})
}

// FuzzRequests gives the source's parser any bytes.
func FuzzRequests(f *testing.F) {
	f.Add(slices.Concat(frame(kindGet, 1, 0, "payload/0"), frame(kindPing, 0, 0, ""), frame(kindCheck, 2, 1, strings.Repeat("\x01", checkBytes)+"aux/a"),
		frame(kindFail, 0, 5, "why")))
	f.Fuzz(func(t *testing.T, data []byte) {
		in, o := &frames{r: bytes.NewReader(data)}, &outbox{dir: "jobs/" + jobDir}
		for {
			h, err := in.next()
			if err != nil {
				return
			}
			if h.length > maxData || h.offset < 0 || h.offset+int64(h.length) < 0 || !bytes.Contains(data, h.append(nil)) {
				t.Fatalf("%+v", h)
			}
			r, err := in.request(h)
			if err != nil {
				return
			}
			name, err := o.path(r.name)
			if r.want.Until < r.want.From || err == nil && (!strings.HasPrefix(name, o.dir+"/") || strings.Count(name, "/") > 3) {
				t.Fatalf("%+v is %q", r, name)
			}
		}
	})
}

// FuzzAnswers gives the target's reader any bytes: its writers get only pieces of files that were asked for, in order and
// within the listed size.
func FuzzAnswers(f *testing.F) {
	f.Add(slices.Concat(frame(kindData, 1, 2, "abc"), frame(kindEnd, 2, 10, ""), frame(kindEnd, 1, 10, "")))
	f.Add(slices.Concat(frame(kindKept, 2, 4, ""), frame(kindFail, 2, 5, "why")))
	dir := receiving(f, 10, 10, 10)
	f.Fuzz(func(t *testing.T, data []byte) {
		in := newFiller(&inbox{link: &link{frames: frames{r: bytes.NewReader(data)}}}, dir)
		in.coming[1], in.coming[2] = &coming{index: 0}, &coming{index: 1, want: arrival.Want{From: 1, Until: 4}, start: 1, at: 1}
		in.asked <- struct{}{}
		in.asked <- struct{}{}
		writer := make(chan piece, len(data)/headerBytes)
		err := in.listen(2, []chan piece{writer})
		close(writer)
		at, ended := [2]int64{0, 1}, [2]bool{}
		for p := range writer {
			i, end := p.file.index, p.offset+int64(len(p.data))
			if ended[i] || p.offset < at[i] || end > 10 || p.end && end != 10 || p.file.start != p.file.want.From && p.file.start != p.file.want.Until {
				t.Fatalf("%+v of %+v", p, p.file)
			}
			at[i], ended[i] = end, p.end
		}
		if (err == nil) != (ended[0] && ended[1]) {
			t.Errorf("%v have ended, and the error is %v", ended, err)
		}
	})
}
