package server_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// promNode is a part of a PromQL expression.
type promNode struct {
	Kind    string   // selector, aggregation, operator, function, literal or error
	Name    string   // of the metric, the operator or the function; the text of an error
	Labels  []string // that it selects, groups or matches by
	Without bool     // it groups or matches by all labels but those
	Args    []promNode
}

// parsePromQL has Prometheus's parser read the expressions.
func parsePromQL(t *testing.T, expressions []string) (trees map[string]promNode) {
	t.Helper()
	var talk bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"run", "."}, expressions...)...)
	cmd.Dir, cmd.Env = "testdata/promql", append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off")
	cmd.Stderr = &talk
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &trees)
	}
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd.Dir, err, &talk)
	}
	return trees
}

// scrapedLabels are the labels of every metric as Prometheus stores it, by the metric's name.
type scrapedLabels map[string][]string

func labelsAfterScrape(c prometheus.Collector) scrapedLabels {
	descs := make(chan *prometheus.Desc)
	go func() {
		defer close(descs)
		c.Describe(descs)
	}()
	described := regexp.MustCompile(`fqName: "(\w+)".* constLabels: \{(.*?)\}, variableLabels: \{(.*?)\}`)
	label := regexp.MustCompile(`(\w+)(="[^"]*")?`)
	all := scrapedLabels{"up": {"instance", "job"}}
	for d := range descs {
		m := described.FindStringSubmatch(d.String())
		labels := []string{"instance", "job"}
		for _, l := range label.FindAllStringSubmatch(m[2]+","+m[3], -1) {
			labels = append(labels, l[1])
		}
		slices.Sort(labels)
		all[m[1]] = labels
	}
	return all
}

// of finds the labels of a series, which may be a part of a histogram.
func (s scrapedLabels) of(name string) ([]string, bool) {
	if labels, ok := s[name]; ok {
		return labels, true
	}
	if histogram, ok := strings.CutSuffix(name, "_bucket"); ok {
		labels, ok := s[histogram]
		return slices.Sorted(slices.Values(append([]string{"le"}, labels...))), ok
	}
	labels, ok := s[strings.TrimSuffix(strings.TrimSuffix(name, "_sum"), "_count")]
	return labels, ok
}

// promCheck follows labels from the metrics through an expression.
type promCheck struct {
	metrics  scrapedLabels
	problems []string
}

func (c *promCheck) problem(format string, args ...any) {
	c.problems = append(c.problems, fmt.Sprintf(format, args...))
}

func (c *promCheck) need(what string, have []string, want ...string) {
	for _, label := range want {
		if !slices.Contains(have, label) {
			c.problem("%s has no label %s", what, label)
		}
	}
}

// keepLabels returns the labels that are named, or those that are not.
func keepLabels(labels, named []string, without bool) []string {
	return slices.DeleteFunc(append([]string{}, labels...), func(l string) bool { return slices.Contains(named, l) == without })
}

var onlyRises = regexp.MustCompile(`_(total|bucket|sum|count)$`)

// labels returns the labels that every series of the result has; nil for a scalar.
func (c *promCheck) labels(n promNode) []string {
	var vectors [][]string
	for _, arg := range n.Args {
		if labels := c.labels(arg); labels != nil {
			vectors = append(vectors, labels)
		}
	}
	switch {
	case n.Kind == "error":
		c.problem("%s", n.Name)
	case n.Kind == "selector":
		labels, ok := c.metrics.of(n.Name)
		if !ok {
			c.problem("there is no metric %q", n.Name)
			return nil
		}
		c.need(n.Name, labels, n.Labels...)
		return labels
	case len(vectors) == 0:
	case n.Kind == "aggregation":
		c.need("the argument of "+n.Name, vectors[0], n.Labels...)
		return keepLabels(vectors[0], n.Labels, n.Without)
	case n.Name == "or":
		return keepLabels(vectors[0], vectors[len(vectors)-1], false)
	case n.Kind == "operator" && len(vectors) == 2:
		c.need("the left side of "+n.Name, vectors[0], n.Labels...)
		left, right := keepLabels(vectors[0], n.Labels, n.Without), keepLabels(vectors[1], n.Labels, n.Without)
		if !slices.Equal(left, right) {
			c.problem("the sides of %s never match: %v and %v", n.Name, left, right)
		}
		if n.Name == "and" || n.Name == "unless" {
			return vectors[0]
		}
		return left
	case n.Name == "histogram_quantile":
		c.need("the argument of "+n.Name, vectors[0], "le")
		return keepLabels(vectors[0], []string{"le"}, true)
	case n.Name == "absent":
		return keepLabels(vectors[0], n.Args[0].Labels, false)
	case (n.Name == "rate" || n.Name == "increase") && !onlyRises.MatchString(n.Args[0].Name):
		c.problem("%s of %s, which is no counter", n.Name, n.Args[0].Name)
		return vectors[0]
	default:
		return vectors[0]
	}
	return nil
}

// promProblems lists what is wrong with an expression whose result is shown with the labels.
func promProblems(metrics scrapedLabels, tree promNode, shown ...string) []string {
	c := promCheck{metrics: metrics}
	c.need("the result", c.labels(tree), shown...)
	return c.problems
}
