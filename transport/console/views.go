package console

import (
	"fmt"
	"html/template"
	"path/filepath"
	"strings"
	"sync"
)

// parseViews reads view/ into one set: a page is named by its file, a partial by its define.
func (c *Console) parseViews() *template.Template {
	return template.Must(template.New("").Funcs(template.FuncMap{
		"actor":        actor,
		"archiveProse": archiveProse,
		"asset":        c.assetURL,
		"breakable":    breakable,
		"capitalized":  capitalized,
		"changeCounts": changeCounts,
		"clip":         clip,
		"count":        count,
		"rehearsal":    func() bool { return c.Rehearsal != nil },
		"demo":         func() *Demo { return c.Demo },
		"excerpt":      excerpt,
		"firstLine":    firstLine,
		"hasSuffix":    strings.HasSuffix,
		"icon":         icon,
		"inPageTerms":  inPageTerms,
		"instant":      instant,
		"json":         indentJSON,
		"millis":       millis,
		"number":       number,
		"plain":        plain,
		"prose":        prose,
		"query":        query,
		"runnable":     c.runnable,
		"seconds":      seconds,
		"sentence":     sentence,
		"short":        short,
		"shortIDs":     shortIDs,
		"size":         size,
		"tone":         tone,
		"url":          c.url,
		"words":        words,
	}).ParseFS(files, "view/*.html"))
}

// icons are the files of icon/, unchanged from Lucide. Only their shapes are used: the style sheet has the rest.
var icons = sync.OnceValue(func() map[string]template.HTML {
	all := map[string]template.HTML{}
	for _, file := range embedded("icon/*.svg") {
		_, svg, _ := strings.Cut(string(contentOf(file)), "<svg")
		_, shapes, _ := strings.Cut(svg, ">")
		all[strings.TrimSuffix(filepath.Base(file), ".svg")] = template.HTML(`<svg class="icon" viewBox="0 0 24 24" aria-hidden="true">` +
			strings.Join(strings.Fields(shapes), " "))
	}
	return all
})

func icon(name string) (template.HTML, error) {
	if svg, ok := icons()[name]; ok {
		return svg, nil
	}
	return "", fmt.Errorf("no icon %q", name)
}

// tone is the colour of a state's badge. Unknown states are grey.
func tone(state any) string {
	switch strings.ToLower(words(state)) {
	case "success", "succeeded", "completed", "done", "online", "connected", "resolved", "delivered", "sent", "enabled", "active", "ready",
		"healthy", "ok", "added", "latest", "allow", "listening", "helped", "safe", "finished", "approved":
		return "good"
	case "failure", "failed", "failing", "open", "timeout", "expired", "offline", "lost", "rejected", "deny", "denied", "error", "degraded",
		"at risk", "held", "manual", "missed", "not sent", "not submitted", "overdue", "stopped", "corrupt", "incomplete", "blocked", "refused", "left out",
		"no worker", "removed", "deleted", "gone", "files missing", "wrong folder":
		return "bad"
	case "pending", "waiting", "buffered", "queued", "received", "retry", "paused", "deaf", "stale", "draining", "stalled", "not listening",
		"behind", "no help", "single", "shared", "unverified", "unlisted", "needs consent", "suspended", "pinned", "to be undone",
		"needs confirmation", "cancelling", "waiting for approval":
		return "waits"
	case "started", "running", "working", "dispatched", "in progress", "sending", "starting", "probing", "sent to agent", "acting", "previewing", "due",
		"downloading", "copying", "evicting", "restoring", "undoing":
		return "runs"
	}
	return ""
}
