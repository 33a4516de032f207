package contract

import (
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/sample"
)

const (
	batchBody    = `{"operation":"transfer","source":"{source}","target":"{target}","select":{"all":true}}`
	policyRule   = `{"source":"{source}","select":{"all":true},"copies":2}`
	selectFields = "all labels categories paths trackers exclude names"
)

var (
	jobFields = "route max_verify_age_seconds allow_library_links allow_attribute_loss accept_drop leave_out allow_unchecked" +
		under("destination", "root dir category labels") + under("policies", "verify_level sparse partfile conflict stage_methods "+
		"materialize_methods quiesce activation keep_free_bytes trash_retention_seconds cleanup")
	policyFields = under("rule", "refresh leave_stopped keep_free_bytes hours every_seconds") + under("rule.select", selectFields) +
		under("rule.on.0", "daemon root") + under("rule.to.0", "daemon root") +
		under("rule.give_up", "seeded_seconds ratio retention_seconds allow_library_links allow_attribute_loss")
)

// fillArchive completes one job and then stops the daemons, so that no outcome depends on how fast they work, and no route is dialled.
func fillArchive(w *world) {
	source := w.NewMachine("nas")
	target := w.NewMachine("attic", appliancetest.SeesOutboxOf(source))
	source.Put(appliancetest.ContentRoot, "photos/1", []byte("a photo"))
	w.values["source"], w.values["target"] = source.ID.String(), target.ID.String()
	start := encode(sample.Open(w.t, w.URL(), w.Config.DataDir).Connect(source, 1, target)(0, target))
	w.values["preview"] = w.first("preview_id", []byte(start))
	w.values["route"] = w.first("id", w.must("GET", "/routes", ""))
	w.values["resource"] = w.first("resource_id", w.must("GET", "/daemons/{source}/resources", ""))
	w.must("PATCH", "/archive/queue", `{"paused":true}`)
	w.create("batch", "/batches", batchBody)
	w.await("/batches/{batch}", `"state":"previewed"`)
	w.create("job", "/jobs", start)
	w.await("/jobs?state=completed", "{job}")
	w.values["content"] = w.first("key", w.must("GET", "/copies", ""))
	w.create("policy", "/archive/policies", `{"name":"two","rule":`+policyRule+`}`)
	for _, m := range []*appliancetest.Machine{source, target} {
		m.Stop()
	}
	w.clock.By(time.Minute) // past archive.offline_threshold
	w.await("/daemons/{source}", `"state":"offline"`)
	w.await("/daemons/{target}", `"state":"offline"`)
}

// awaitPreview keeps the queue of previews from filling up.
func awaitPreview(w *world, path string, answer []byte) {
	w.must("GET", path+"/"+w.first("id", answer)+"?wait=60", "")
}

var archiveRoutes = []route{
	{request: "GET /archive/resolve?kind=daemon&text=nas", query: "kind text daemon", also: []string{`?kind=resource&text=photos`}},
	{request: "GET /alerts", query: "cleared limit"},
	{request: "POST /daemons/{source}/inventory", body: `{"scope":"resources"}`, fields: "wait resource text name", refused: 503,
		also: []string{`{"scope":"content_tree"}`, `{"scope":"storage","text":"a","name":"a"}`,
			`{"scope":"resources","text":"a","name":"a"}`, `{"scope":"x","zz":1}`}},
	{request: "GET /daemons/{source}/resources", query: "text absent cursor limit"},
	{request: "GET /daemons/{source}/tree?resource={resource}", query: "resource entries cursor limit"},
	{request: "GET /daemons/{source}/storage", query: "days"},
	{request: "PUT /daemons/{source}/limit", body: `{"jobs":2}`},
	{request: "POST /daemon-invitations", body: `{"name":"pi"}`, fields: "address"},
	{request: "POST /daemons/{source}/admit"},
	{request: "GET /copies", query: "text daemon verdict missing max_age_seconds cursor limit"},
	{request: "GET /copies/{content}", query: "max_age_seconds"},
	{request: "POST /copies/scrub", body: `{}`, fields: "daemon in_hours", refused: 503},
	{request: "POST /copies/{content}/scrub", body: `{}`, fields: "daemon", refused: 503},
	{request: "POST /copies/{content}/dismiss", refused: 409},
	{request: "POST /copies/{content}/accept", body: `{}`, fields: "daemon files", refused: 409},
	{request: "POST /copies/{content}/mend", body: `{}`, fields: "daemon from", refused: 409},
	{request: "POST /job-previews",
		body: `{"operation":"transfer","source":{"daemon":"{source}","resource":"{resource}"},"target":{"daemon":"{target}"},` +
			`"route":"{route}","destination":{"root":"attic-content"}}`,
		fields: jobFields + "files indices parent_job evict_after refresh destination.preserve_layout", query: "wait", async: true,
		reset: awaitPreview, also: []string{`{"operation":"transfer","files":["a"],"indices":"1"}`,
			`{"operation":"adopt","source":{"daemon":"{source}","resource":"x"}}`,
			`{"operation":"adopt","source":{"daemon":"{source}","resource":"x"},"target":null}`}},
	{request: "GET /job-previews/{preview}", query: "wait"},
	{request: "GET /job-previews/{preview}/files", query: "change cursor limit"},
	{request: "POST /jobs", body: `{"preview_id":"{preview}"}`, fields: "evict_after", refused: 409},
	{request: "GET /jobs", query: "open daemon operation state cursor limit", also: []string{`?open=true&state=completed`}},
	{request: "GET /jobs/{job}/timeline", query: "cursor limit"},
	{request: "GET /jobs/{job}/stream?follow=false", query: "cursor follow"},
	{request: "POST /jobs/{job}/cancel", body: `{}`, fields: "reason", refused: 409},
	{request: "POST /jobs/{job}/restore", body: `{}`, fields: "reason", refused: 409},
	{request: "POST /jobs/{job}/retry", body: `{}`, fields: "attempts", refused: 409},
	{request: "POST /jobs/{job}/resolve", body: `{"decision":"abandon","reason":"lost"}`, refused: 409},
	{request: "GET /batches", query: "cursor limit"},
	{request: "GET /batches/{batch}", query: "wait"},
	{request: "GET /batches/{batch}/items", query: "state cursor limit"},
	{request: "POST /batches/{batch}/start", body: `{}`},
	{request: "POST /batches/{batch}/pause", body: `{}`},
	{request: "POST /batches/{batch}/resume", body: `{}`},
	{request: "POST /batches/{batch}/move", body: `{"place":"first"}`, fields: "items before",
		also: []string{`{"before":"{unknown}"}`, `{"before":"x","place":null}`, `{"place":"last","items":[0]}`}},
	{request: "POST /batches/{batch}/retry", body: `{}`, refused: 409},
	{request: "POST /batches/{batch}/cancel", body: `{}`, fields: "items"},
	{request: "POST /batches", body: batchBody, fields: jobFields + "hours" + under("select", selectFields), refused: 503},
	{request: "PATCH /archive/queue", body: `{"paused":true}`},
	{request: "GET /archive/policies/{policy}/plan", query: "verdict cursor limit"},
	{request: "POST /archive/policies/{policy}/dry-run", query: "verdict cursor limit"},
	{request: "POST /archive/policies/{policy}/routes", body: `{}`},
	{request: "POST /archive/policies/{policy}/enable", body: `{"revision":1}`},
	{request: "POST /archive/policies/{policy}/disable", body: `{}`},
	{request: "POST /archive/policies/{policy}/retry", body: `{}`},
	{request: "POST /archive/policies/{policy}/approve", body: `{"previews":["{policy}"]}`, refused: 409},
	{request: "POST /archive/policies/{policy}/restore", body: `{}`, refused: 409},
	{request: "GET /archive/snapshots?path=nothing", query: "path daemon cursor limit", refused: 404},
	{request: "GET /archive/snapshots/files?path=nothing", query: "path daemon cursor limit as_of", refused: 404},
	{request: "GET /archive/snapshots/changes?path=nothing", query: "path daemon cursor limit as_of since", refused: 404},
	{request: "GET /archive/snapshots/search?path=nothing&q=a", query: "path daemon cursor limit q", refused: 404},
	{request: "GET /archive/snapshots/versions?path=nothing", query: "path daemon cursor limit", refused: 404},
	{request: "GET /archive/snapshots/download?path=nothing", query: "path daemon as_of", refused: 404},
	{request: "POST /archive/snapshots/fetch", body: `{"path":"nothing"}`, refused: 404},
	{request: "GET /archive/versions?path=nothing", query: "path daemon cursor limit", refused: 404},
	{request: "POST /archive/restores", body: `{"path":"nothing"}`, refused: 404},
	{request: "GET /archive/restores/{source}", query: "wait", refused: 404},
	{request: "POST /archive/restores/{source}/start", body: `{}`, refused: 404},
	{request: "POST /archive/restores/{source}/undo", body: `{}`, refused: 404},
	{request: "POST /archive/policies/{policy}/forget", body: `{}`},
	{request: "POST /archive/snapshots/prune", body: `{"path":"nothing"}`, fields: "daemon dry_run" + under("keep", "thin versions_seconds deleted_seconds"),
		refused: 404},
	{request: "POST /archive/snapshots/verify", body: `{"path":"nothing"}`, fields: "daemon", refused: 404},
	{request: "GET /archive/snapshots/verify?path=nothing", query: "path daemon", refused: 404},
	{request: "POST /archive/folders", body: `{"from":{"machine":"desk","path":"/docs"},"to":{"machine":"nas","path":"/backup"}}`, fields: "separate_disks"},
	{request: "GET /archive/folders/copies?daemon={policy}", query: "daemon", refused: 404},
	{request: "POST /archive/folders/check", body: `{}`},
	{request: "POST /archive/policies", body: `{"name":"{n}","rule":` + policyRule + `}`, fields: policyFields, reset: deleteCreated},
	{request: "PUT /archive/policies/{policy}",
		body: `{"rule":{"source":"{source}","select":{"all":true},"copies":1,"to":[{"daemon":"{target}"}],` +
			`"give_up":{"seeded_seconds":3600}}}`, fields: policyFields},
	{request: "POST /archive/policies/{policy}/preview",
		body: `{"rule":{"source":"{source}","select":{"all":true},"copies":1,"to":[{"daemon":"{target}"}],` +
			`"give_up":{"seeded_seconds":3600}}}`, fields: policyFields},
	{request: "GET /routes", query: "include_removed"},
	{request: "GET /routes/{route}", query: "wait"},
	{request: "PATCH /routes/{route}", body: `{"bandwidth":10000000,"hours":"08:00-18:00"}`, query: "wait"},
	{request: "POST /routes/{route}/test", query: "wait", refused: 409},
	{request: "POST /routes", body: `{"name":"{n}","source":"{target}","target":"{source}"}`,
		fields: "kind source_root target_root shared_marker bandwidth hours" + under("ssh", "host port user host_key key"),
		reset:  deleteCreated},
}
