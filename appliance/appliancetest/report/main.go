// Command report runs `go test -json`, given as its arguments, and prints what a person needs of it: a line for each package,
// the output of what failed, the slowest tests, what was skipped and why, and the totals. It fails when the command does.
//
// If SIGNALBOX_LEFT_OUT names a directory, what did not run is appended to its files "slow" and "root", by the reason. Each line
// is "package test", or a package alone. `make test-listed` runs such a list.
package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"signalbox/appliance/appliancetest/needs"
)

// slowest is how many tests are listed with their times.
const slowest = 10

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "report:", err)
		os.Exit(1)
	}
}

func run(args []string, out io.Writer) error {
	flags := flag.NewFlagSet("report", flag.ContinueOnError)
	packages := flags.Int("packages", 0, "how many packages the command tests, to show progress")
	without := flags.String("without", "", "the slow packages that the command leaves out, separated by spaces")
	if err := flags.Parse(args); err != nil {
		return err
	}
	args = flags.Args()
	if len(args) == 0 {
		return errors.New("usage: report [FLAGS] go test -json ARGUMENTS")
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	r := report{out: out, held: map[string][]event{}, seconds: map[string]float64{}, ends: map[string]int{}}
	r.packages = *packages
	r.leftOut.packages = strings.Fields(*without)
	if r.packages > 0 {
		fmt.Fprintf(out, "Compiling and testing %d packages\n", r.packages)
	}
	for lines := bufio.NewReader(events); err == nil; {
		var line []byte
		line, err = lines.ReadBytes('\n')
		var e event
		if json.Unmarshal(line, &e) != nil {
			e = event{Output: string(line)}
		}
		r.take(e)
	}
	r.sum()
	err = cmd.Wait()
	dir := os.Getenv("SIGNALBOX_LEFT_OUT")
	if dir != "" {
		err = errors.Join(err, r.leftOut.save(dir))
	}
	return err
}

// event is a line of `go test -json`.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

type report struct {
	out     io.Writer
	held    map[string][]event // by package: the output of what has not passed
	seconds map[string]float64 // by package and test
	ends    map[string]int     // tests by their last action
	failed  []string
	skipped []string // each with its reason
	leftOut leftOut

	unsampled []string // left out of CI's sample

	packages, packagesDone int
}

func (r *report) take(e event) {
	switch ended := e.Action == "pass" || e.Action == "fail" || e.Action == "skip"; {
	case e.Package == "": // the compiler's
		fmt.Fprint(r.out, e.Output)
	case ended && e.Test == "":
		r.endPackage(e)
	case ended:
		r.endTest(e)
	case e.Output != "" && !strings.HasPrefix(e.Output, "=== "):
		r.held[e.Package] = append(r.held[e.Package], e)
	}
}

func (r *report) endTest(e event) {
	top, _, sub := strings.Cut(e.Test, "/")
	name := e.Package + " " + top
	// The time of a test leaves out its parallel subtests, so the longest of them stands in.
	r.seconds[name] = max(r.seconds[name], e.Elapsed)
	if !sub {
		r.ends[e.Action]++
	}
	if e.Action == "fail" {
		if !sub {
			r.failed = append(r.failed, name+r.gist(e))
		}
		return
	}
	if e.Action == "skip" {
		r.noteSkip(e, name)
	}
	// The race detector's report goes to the test that spoke last, which may be one that passes.
	own := func(h event) bool { return h.Test == e.Test }
	if !slices.ContainsFunc(r.held[e.Package], func(h event) bool { return own(h) && strings.Contains(h.Output, "DATA RACE") }) {
		r.held[e.Package] = slices.DeleteFunc(r.held[e.Package], own)
	}
}

// noteSkip records why a test or subtest was skipped. The name is that of its package and its top-level test.
func (r *report) noteSkip(end event, name string) {
	// A script prints its own log after the reason, so the reason need not be the last line.
	because := func(reason string) bool {
		return slices.ContainsFunc(r.held[end.Package], func(h event) bool {
			return h.Test == end.Test && strings.HasSuffix(h.Output, ": "+reason+"\n")
		})
	}
	switch {
	case because(needs.TimeReason):
		r.leftOut.slow = appendNew(r.leftOut.slow, name)
	case because(needs.RootReason):
		r.leftOut.root = appendNew(r.leftOut.root, name)
	case because(needs.WholeSuiteReason):
		r.unsampled = appendNew(r.unsampled, name)
	case !because(needs.LinuxReason):
		r.skipped = append(r.skipped, fmt.Sprintf("%s %s: %s", end.Package, end.Test, r.lastWords(end)))
	}
}

// gist is the first and the last line that a failed test or its subtests have logged, or its panic. It goes into the summary,
// for of a long log people are often shown the end alone. The events do not tell an error from other lines.
func (r *report) gist(end event) string {
	var first, last string
	for _, h := range r.held[end.Package] {
		line := fmt.Sprintf("\n    %.300s", strings.TrimSpace(h.Output))
		switch top, _, _ := strings.Cut(h.Test, "/"); {
		case top != end.Test:
		case strings.HasPrefix(h.Output, "panic: "):
			return line
		case !logged.MatchString(h.Output):
		case first == "":
			first = line
		default:
			last = line
		}
	}
	return first + last
}

// logged matches what testing puts before a message, and testscript before an error.
var logged = regexp.MustCompile(`^ +(\w+\.go:\d+|FAIL): `)

// lastWords is the last line that a test has logged.
func (r *report) lastWords(end event) string {
	for _, h := range slices.Backward(r.held[end.Package]) {
		if line := strings.TrimSpace(h.Output); h.Test == end.Test && !strings.HasPrefix(line, "--- ") {
			return line
		}
	}
	return "no reason given"
}

// endPackage also prints the output of tests that never ended: there is the panic or the timeout.
func (r *report) endPackage(e event) {
	r.packagesDone++
	if r.packages > 0 && e.Action != "skip" {
		fmt.Fprintf(r.out, "[%3d/%d] ", r.packagesDone, r.packages)
	}
	for _, h := range r.held[e.Package] {
		if e.Action == "fail" || strings.HasPrefix(h.Output, "ok  \t") {
			fmt.Fprint(r.out, h.Output)
		}
	}
	delete(r.held, e.Package)
	if e.Action == "fail" && !slices.ContainsFunc(r.failed, func(name string) bool { return strings.HasPrefix(name, e.Package+" ") }) {
		r.failed = append(r.failed, e.Package)
	}
}

func (r *report) sum() {
	names := slices.SortedFunc(maps.Keys(r.seconds), func(a, b string) int { return cmp.Or(cmp.Compare(r.seconds[b], r.seconds[a]), cmp.Compare(a, b)) })
	fmt.Fprintln(r.out, "\nSlowest tests:")
	for _, name := range names[:min(slowest, len(names))] {
		fmt.Fprintf(r.out, "%6.1fs  %s\n", r.seconds[name], name)
	}
	fmt.Fprintln(r.out)
	for _, line := range r.skipped {
		fmt.Fprintln(r.out, "skipped", line)
	}
	if n := len(r.leftOut.root); n > 0 {
		fmt.Fprintf(r.out, "skipped for want of root, wholly or in part: %d of the tests\n", n)
	}
	if n := len(r.unsampled); n > 0 {
		fmt.Fprintf(r.out, "not in the sample, wholly or in part: %d of the tests; `make release-check` runs them\n", n)
	}
	for _, name := range r.failed {
		fmt.Fprintln(r.out, "FAILED", name)
	}
	fmt.Fprintf(r.out, "%d passed, %d failed, %d skipped\n", r.ends["pass"], len(r.failed), r.ends["skip"])
	if len(r.leftOut.packages) > 0 {
		fmt.Fprintln(r.out, r.leftOut.sentence())
	}
}
