package contract

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/config"
)

var update = flag.Bool("update", false, "rewrite the golden files")

func TestRequestContract(t *testing.T) {
	needs.Time(t)
	for _, a := range areas {
		t.Run(a.name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, a, appliancetest.WithConfig(func(c *config.Config) { c.Server.MaxPayloadSize = 16 * config.MiB }))
			var got strings.Builder
			for _, r := range a.routes {
				fmt.Fprintf(&got, "%s\n%s", strings.TrimSpace(r.request+" "+r.variant), w.record(r))
			}
			file := "testdata/" + a.name + ".golden"
			if *update {
				if err := os.WriteFile(file, []byte(got.String()), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if lines := diff(string(want), got.String()); lines != "" {
				t.Errorf("%s differs (- recorded, + now):\n%s", file, lines)
			}
		})
	}
}

// groups collects words by key, in the order in which the keys first appear.
type groups struct {
	keys  [][2]string
	words map[[2]string][]string
}

func (g *groups) add(a, b, word string) {
	if g.words == nil {
		g.words = map[[2]string][]string{}
	}
	key := [2]string{a, b}
	if g.words[key] == nil {
		g.keys = append(g.keys, key)
	}
	g.words[key] = append(g.words[key], word)
}

// record sends the route's probes. It folds a field's probes with equal outcomes, then fields with equal lines.
func (w *world) record(r route) string {
	var probes, fields groups
	for i, p := range r.probes() {
		status, outcome := w.outcome(r, p)
		if i == 0 && status/100 != 2 && status != r.refused {
			w.t.Errorf("%s: the valid request got %s", r.request, outcome)
		}
		name := strings.ReplaceAll(strings.TrimPrefix(p.field, "?"), ".0", "[0]")
		probes.add(p.field, strings.ReplaceAll(outcome, " "+name+": ", " $: "), p.name)
	}
	for _, key := range probes.keys {
		fields.add(strings.Join(probes.words[key], " "), key[1], key[0])
	}
	var out strings.Builder
	for _, key := range fields.keys {
		fmt.Fprintf(&out, "  %s: %s => %s\n", strings.Join(fields.words[key], " "), key[0], key[1])
	}
	return out.String()
}

func (w *world) outcome(r route, p probe) (int, string) {
	method, _, _ := r.split()
	var before []byte
	if method == "PATCH" && (p.name == "null" || p.name == "absent") {
		if before = w.must(method, p.path, r.body); r.reset != nil {
			r.reset(w, p.path, before)
		}
	}
	status, answer := w.send(method, p.path+"?"+p.query, p.body)
	text := strconv.Itoa(status)
	if status/100 != 2 {
		return status, text + " " + w.normalise(abbreviate(string(answer)))
	}
	if r.async && (status == 200 || status == 202) {
		text = "200 or 202"
	}
	if was := lookUp(decode(string(before)), p.field); was != nil {
		if now := lookUp(decode(string(answer)), p.field); reflect.DeepEqual(was, now) {
			text += " unchanged"
		} else {
			text += " becomes " + w.normalise(encode(now))
		}
	}
	if r.reset != nil {
		r.reset(w, p.path, answer)
	}
	return status, text
}

// lookUp finds a request's field in a response. Rules and members of rooms have theirs one level down.
func lookUp(node any, field string) any {
	switch v := node.(type) {
	case []any:
		return lookUp(append(v, nil)[0], field)
	case map[string]any:
		return cmp.Or(v[field], lookUp(v["definition"], field), lookUp(v["members"], field))
	}
	return nil
}

// abbreviate shortens an error in the standard envelope to its code and message, or to the location and message of each validation
// item. It leaves out only what follows from the rest: every member that differs from the expected one is appended.
func abbreviate(answer string) string {
	env, _ := decode(answer).(map[string]any)
	if id, _ := env["request_id"].(string); id == "" {
		return strings.TrimSpace(answer)
	}
	delete(env, "request_id")
	short := fmt.Sprint(env["error"], " ", env["message"])
	expected := map[string]any{"error": env["error"], "message": env["message"], "detail": env["message"], "details": map[string]any{}}
	if items, _ := env["detail"].([]any); len(items) > 0 {
		var parts []string
		for i, v := range items {
			item, _ := v.(map[string]any)
			loc, _ := item["loc"].([]any)
			msg, _ := item["msg"].(string)
			input, hasInput := item["input"]
			switch {
			case len(item) != 4 || !hasInput || input != nil || len(loc) == 0:
				parts = append(parts, encode(v))
			case item["type"] == "value_error" && len(loc) == 2 && strings.HasPrefix(msg, fmt.Sprint(loc[1], ": ")):
				parts = append(parts, fmt.Sprint(loc[0], " ", msg))
			default:
				parts = append(parts, fmt.Sprint(item["type"], encode(loc), " ", msg))
			}
			if i == 0 && len(loc) > 0 {
				expected = map[string]any{"error": "validation_error", "message": msg, "detail": items,
					"details": map[string]any{"field": loc[len(loc)-1]}}
			}
		}
		short = strings.Join(parts, " | ")
	}
	for key, want := range expected {
		if got, ok := env[key]; !ok {
			env[key] = "<missing>"
		} else if reflect.DeepEqual(got, want) {
			delete(env, key)
		}
	}
	if len(env) > 0 {
		short += " " + encode(env)
	}
	return short
}

var (
	anyID   = regexp.MustCompile(`\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b`)
	anyTime = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+(Z|\+00:00)`)
	newName = regexp.MustCompile(`new\d{6}`)
	anyPort = regexp.MustCompile(`--listen :\d+`)
	longRun = regexp.MustCompile(`x{20,}`)
)

// normalise replaces what differs from run to run.
func (w *world) normalise(text string) string {
	text = longRun.ReplaceAllStringFunc(text, func(run string) string { return fmt.Sprintf("<%d x>", len(run)) })
	text = strings.ReplaceAll(strings.ReplaceAll(text, w.Config.DataDir, "<data>"), "\n", `\n`)
	text = anyPort.ReplaceAllString(text, "--listen :<port>")
	text = anyTime.ReplaceAllStringFunc(text, func(at string) string {
		if at == "2026-01-02T03:04:05Z" { // the example in messages
			return at
		}
		return "<time>"
	})
	return newName.ReplaceAllString(anyID.ReplaceAllString(text, "<id>"), "<name>")
}

// diff unfolds both files, so that it reports only the probes whose outcome changed.
func diff(want, got string) string {
	outcomes := map[[3]string][2]string{}
	var order [][3]string
	for side, text := range []string{want, got} {
		var heading string
		for line := range strings.Lines(text) {
			fields, rest, _ := strings.Cut(line, ": ")
			probes, outcome, ok := strings.Cut(strings.TrimSpace(rest), " => ")
			if !ok {
				heading = strings.TrimSpace(line)
			}
			for field := range strings.FieldsSeq(fields) {
				for name := range strings.FieldsSeq(probes) {
					key := [3]string{heading, field, name}
					pair, seen := outcomes[key]
					if !seen {
						order = append(order, key)
					}
					pair[side] += outcome
					outcomes[key] = pair
				}
			}
		}
	}
	var changed groups
	for _, key := range slices.DeleteFunc(order, func(k [3]string) bool { return outcomes[k][0] == outcomes[k][1] }) {
		changed.add(key[0]+"  "+key[1], "  - "+outcomes[key][0]+"\n  + "+outcomes[key][1], key[2])
	}
	var out strings.Builder
	for _, key := range changed.keys {
		fmt.Fprintf(&out, "%s: %s\n%s\n", key[0], strings.Join(changed.words[key], " "), key[1])
	}
	return out.String()
}
