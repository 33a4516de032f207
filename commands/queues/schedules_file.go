package queues

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/input"
	"signalbox/commands/cli"
	"signalbox/transport"
	"signalbox/transport/api/shape"
)

// maxScheduleFile bounds what is read of a file; it is the body limit of an import.
const maxScheduleFile = 16 << 20

// scheduleFile is a file of schedules. Values stay JSON text, so that numbers are passed on as they were written.
type scheduleFile struct {
	path      string
	source    *string // nil if the file names none
	schedules []map[string]json.RawMessage
	printed   bool // by list or show, or cut out of that: its schedules may name their own sources
	partial   bool // it is a single schedule, or a page that has a next one
}

// printedOnly are the fields of a printed schedule that tell its state and cannot be set.
var printedOnly = []string{"id", "project_id", "last_run_at", "next_run_at", "total_runs", "consecutive_failures", "skipped_slots_24h",
	"disabled_reason", "created_at", "updated_at", "misfires", "fire", "warnings", "notes", "command_id", "pending", "reported_by",
	"last_task_state", "last_task_lost", "expected_by", "unmonitored", "overdue_since"}

// readSchedules reads a file of schedules, or stdin for "-".
func readSchedules(o *cli.Options, path string) (*scheduleFile, error) {
	text, err := o.ReadText("FILE", path, maxScheduleFile)
	if err != nil {
		return nil, err
	}
	f := &scheduleFile{path: path}
	data, err := jsonOrTOML(path, text)
	if err == nil {
		err = f.unpack(data)
	}
	if err != nil {
		return nil, cli.Usagef("%s: %w", path, err)
	}
	return f, nil
}

// unpack finds the schedules in a document.
func (f *scheduleFile) unpack(data []byte) error {
	var top map[string]json.RawMessage
	if json.Unmarshal(data, &top) != nil {
		top, f.printed = map[string]json.RawMessage{"schedules": data}, true
	}
	list, beside := top["schedules"], []string{"schedules"}
	switch {
	case top["items"] != nil:
		list, beside = top["items"], []string{"items", "next_cursor"}
		f.printed, f.partial = true, stringIn(top["next_cursor"]) != ""
	case top["schedule"] != nil && top["schema_version"] != nil:
		list, beside = slices.Concat([]byte("["), top["schedule"], []byte("]")), []string{"schedule", "open_fires"}
		f.printed, f.partial = true, true
	case list == nil && top != nil:
		list = []byte("[]")
	}
	for _, key := range slices.Sorted(maps.Keys(top)) {
		if key != "source" && key != "schema_version" && !slices.Contains(beside, key) {
			return fmt.Errorf("%q is neither source nor schedules", key)
		}
	}
	if err := f.readList(list); err != nil {
		return err
	}
	if top["source"] != nil && json.Unmarshal(top["source"], &f.source) != nil {
		return errors.New("source: must be a string")
	}
	return nil
}

// readList decodes one schedule at a time, so that a list that is too long is refused before it fills the memory.
func (f *scheduleFile) readList(list []byte) error {
	errForm := errors.New("must be an object with the list schedules, each of them an object")
	d := json.NewDecoder(bytes.NewReader(list))
	if first, _ := d.Token(); first != json.Delim('[') {
		return errForm
	}
	f.schedules = []map[string]json.RawMessage{}
	for d.More() {
		var s map[string]json.RawMessage
		if d.Decode(&s) != nil {
			return errForm
		}
		if stringIn(s["reported_by"]) != "" { // a copy of it would no longer follow its agent's reports
			continue
		}
		if len(f.schedules) == schedule.MaxImport {
			return fmt.Errorf("schedules: must have at most %d entries", schedule.MaxImport)
		}
		maps.DeleteFunc(s, func(key string, _ json.RawMessage) bool { return slices.Contains(printedOnly, key) })
		f.schedules = append(f.schedules, s)
	}
	return nil
}

// stringIn is the text that a JSON string holds; "" for any other value.
func stringIn(value json.RawMessage) (text string) {
	if json.Unmarshal(value, &text) != nil {
		return ""
	}
	return text
}

// request is the body that imports the file.
func (f *scheduleFile) request(flags *importFlags) (*shape.RawScheduleImport, error) {
	if flags.prune && f.partial {
		return nil, cli.Usagef("--prune: %s may hold only some of its source's schedules; list them all, with a higher --limit", f.path)
	}
	list, err := transport.EncodeJSON(f.schedules)
	if err != nil {
		return nil, err
	}
	body := &shape.RawScheduleImport{Schedules: list}
	body.Prune, body.Adopt = flags.prune, flags.adopt
	sources := map[string]bool{}
	for _, s := range f.schedules {
		sources[stringIn(s["source"])] = true
	}
	own := f.printed && len(sources) > 0 && !sources[""]
	switch {
	case flags.source != "":
		body.Source = flags.source
	case f.source != nil:
		body.Source = *f.source
	case own && !flags.prune: // each keeps its own
	case own && len(sources) == 1:
		body.Source = stringIn(f.schedules[0]["source"])
	case own:
		return nil, cli.Usagef("--prune: works on one source, and %s holds schedules of %d", f.path, len(sources))
	case f.path == "-":
		return nil, cli.Usagef("--source is required: neither a file nor its content names one")
	default:
		body.Source = filepath.Base(f.path)
	}
	return body, nil
}

// looksLikeJSON matches the beginnings that JSON, with or without comments, has and TOML has not.
var looksLikeJSON = regexp.MustCompile(`^(?:\s|#.*\n)*(?:[{/]|\[\s*[{/\]])`)

// jsonOrTOML reads JSON or TOML. A text that is neither is told the mistake of the format that it was meant to be.
func jsonOrTOML(path, text string) ([]byte, error) {
	source := []byte(text)
	data, notJSON := input.JSON(source)
	if notJSON == nil {
		return data, nil
	}
	table, err := readTOML(source)
	if err != nil {
		if strings.EqualFold(filepath.Ext(path), ".json") || looksLikeJSON.MatchString(text) {
			return nil, notJSON
		}
		return nil, err
	}
	if _, err := keepFloats("", table); err != nil {
		return nil, err
	}
	return transport.EncodeJSON(table)
}

func readTOML(source []byte) (map[string]any, error) {
	if err := config.CheckTOMLLimits(source); err != nil {
		return nil, err
	}
	table := map[string]any{}
	if err := toml.Unmarshal(source, &table); err != nil {
		if at, ok := errors.AsType[*toml.DecodeError](err); ok {
			row, col := at.Position()
			err = fmt.Errorf("line %d, column %d: %s", row, col, config.TOMLMistake(source, err))
		}
		return nil, fmt.Errorf("is not TOML: %w", err)
	}
	return table, nil
}

// keepFloats spells the floats in a TOML value so that they stay floats: encoding/json writes 2.0 as 2, which a Python task
// gets as an int. at is the place of the value, for the error.
func keepFloats(at string, value any) (_ any, err error) {
	switch v := value.(type) {
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return nil, fmt.Errorf("%s: %v cannot be represented in JSON", strings.TrimPrefix(at, "."), v)
		}
		if v == math.Trunc(v) && math.Abs(v) < 1e21 { // from there on it is written with an exponent
			return json.Number(strconv.FormatFloat(v, 'f', 1, 64)), nil
		}
	case []any:
		for i := range v {
			if v[i], err = keepFloats(fmt.Sprintf("%s[%d]", at, i), v[i]); err != nil {
				return nil, err
			}
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if v[key], err = keepFloats(at+"."+key, v[key]); err != nil {
				return nil, err
			}
		}
	}
	return value, nil
}
