package api

import (
	"signalbox/appliance/access"
	"signalbox/transport/api/shape"
)

// archiveResource is the resource of the scopes of the archive plane.
const archiveResource = "archive"

func archiveSection(title string) section {
	return section{title: title, where: everywhere, resource: archiveResource, readers: access.Viewer, writers: access.Operator,
		enabled: (*API).archiveEnabled}
}

func daemonRoutes() []route {
	return archiveSection("Daemons").of(
		route{at: "GET /archive/resolve", id: "resolveArchiveName",
			op: withQuery[deferred[shape.ArchiveResolveQuery], shape.Matches]((*API).resolveArchive),
			about: "Look up a name or an id prefix in the archive. Returns at most 10 matches, and partial ones only if nothing matches " +
				"exactly. A resource also matches by part of its name, in any case, or by a prefix of its infohash. Only the newest " +
				"5,000 jobs are searched."},
		route{at: "GET /daemons", id: "listDaemons", op: noInput[[]shape.Daemon]((*API).listDaemons),
			about: "List daemons by name."},
		route{at: "GET /daemons/{id:uuid}", id: "getDaemon", op: noInput[shape.DaemonDetail]((*API).getDaemon),
			about: "Get a daemon with its alerts and storage."},
		route{at: "DELETE /daemons/{id:uuid}", id: "forgetDaemon", op: noInput[none]((*API).forgetDaemon), role: access.Admin,
			about: "Forget a daemon. 409 while an active job or a route uses it. It is refused from then on, and so is every new daemon " +
				"that was neither invited nor admitted."},
		route{at: "POST /daemons/{id:uuid}/admit", id: "admitDaemon", op: noInput[none]((*API).admitDaemon), role: access.Admin,
			about: "Admit a daemon by its client ID. Once a daemon was forgotten, one that is new, forgotten or has lost its database " +
				"needs this or an invitation."},
		route{at: "POST /daemon-token", id: "showDaemonToken", op: noInput[shape.DaemonToken]((*API).showDaemonToken),
			role:  access.Admin,
			about: "Get the token that all daemons authenticate with. Audited."},
		route{at: "POST /daemon-invitations", id: "inviteDaemon", op: withBody[shape.NewDaemonInvitation, shape.DaemonInvitation]((*API).inviteDaemon),
			role: access.Admin, status: 201, bodyOptional: true,
			about: "Invite a machine. The `link` works once within 15 minutes, and hands over the token that all daemons share. It replaces " +
				"an earlier link of the same name. 409 if a daemon has the name."},
		route{at: "GET /daemon-refusals", id: "listDaemonRefusals", op: noInput[shape.DaemonRefusals]((*API).listDaemonRefusals),
			about: "List why unregistered daemons were refused. Covers the last 15 minutes, newest first."},
		route{at: "POST /daemons/{id:uuid}/inventory", id: "queryInventory",
			op: withBody[deferred[shape.InventoryRequest], shape.InventoryQuery]((*API).queryInventory),
			about: "Rescan the content of a daemon. A query that is still `open` after the wait continues. 503 if the daemon is " +
				"offline or has too many open queries."},
		route{at: "GET /daemons/{id:uuid}/resources", id: "listResources",
			op:    withQuery[shape.ResourcesQuery, shape.ResourcePage]((*API).listResources),
			about: "List the resources of a daemon by name. `view` says when the daemon reported them."},
		route{at: "GET /daemons/{id:uuid}/tree", id: "getResourceTree",
			op: withQuery[deferred[shape.TreeQuery], shape.ResourceTree]((*API).showTree), also: []int{409},
			about: "List the files of a resource. `entries` is `files` (the default, with links), `noted` (those that have a note or " +
				"cannot be transferred) or `all` (with directories). 404 until the `content_tree` was queried; 409 if it changed " +
				"between two pages."},
		route{at: "GET /daemons/{id:uuid}/storage", id: "listStorage",
			op:    withQuery[shape.StorageQuery, []shape.Storage]((*API).listStorage),
			about: "List the roots of a daemon. `history` has the days with a report, oldest first."},
		route{at: "GET /alerts", id: "listAlerts", op: withQuery[shape.AlertsQuery, []shape.Alert]((*API).listAlerts),
			about: "List archive alerts, newest first.", cutAt: "`limit` (default 100); pass the last id as `before` for more"},
		route{at: "POST /alerts/{id}/dismiss", id: "dismissAlert", op: noInput[none]((*API).dismissAlert),
			about: "Dismiss an alert. 404 unless it is open. It is raised again if the cause recurs."},
	)
}

func archiveRouteRoutes() []route {
	return archiveSection("Routes").of(
		route{at: "GET /routes", id: "listRoutes", op: withQuery[shape.RoutesQuery, []shape.Route]((*API).listRoutes),
			about: "List routes, oldest first."},
		route{at: "POST /routes", id: "createRoute", op: withBody[deferred[shape.NewRoute], shape.RouteDetail]((*API).createRoute),
			status: 201,
			about:  "Create a route between two daemons and probe it. 409 if the name is taken or a daemon does not support the route."},
		route{at: "GET /routes/{id}", id: "getRoute", op: withQuery[shape.WaitQuery, shape.RouteDetail]((*API).getRoute),
			about: "Get a route by id or name. `wait` waits for a running probe."},
		route{at: "PATCH /routes/{id:uuid}", id: "updateRoute",
			op: withBoth[shape.WaitQuery, deferred[shape.RouteLimits], shape.RouteDetail]((*API).setRoute),
			about: "Change the limits of a route. At least one is required; null removes it. `wait` waits until both daemons have the " +
				"change. 409 if the target does not support limits."},
		route{at: "POST /routes/{id:uuid}/test", id: "testRoute", op: withQuery[shape.WaitQuery, shape.RouteDetail]((*API).testRoute),
			status: 202,
			about:  "Probe a route again. `wait` waits for the result. 409 while the previous probe is running."},
		route{at: "DELETE /routes/{id:uuid}", id: "removeRoute", op: noInput[none]((*API).removeRoute),
			about: "Remove a route. 409 while an active job uses it."},
	)
}

// A job's id is not declared as {id:uuid} where an invalid query or body is reported before an invalid id.
func jobRoutes() []route {
	return archiveSection("Archive jobs").of(
		route{at: "POST /job-previews", id: "previewJob",
			op: withBoth[shape.WaitQuery, deferred[shape.NewPreview], shape.Preview]((*API).previewJob), also: []int{202},
			about: "Preview a job. 202 while the preview runs. If it fails with `error.details.consent`, that names the field which " +
				"allows the job: `leave_out`."},
		route{at: "GET /job-previews/{id:uuid}", id: "getJobPreview", op: withQuery[shape.WaitQuery, shape.Preview]((*API).getPreview),
			also:  []int{202},
			about: "Get a preview. 202 while it runs."},
		route{at: "GET /job-previews/{id:uuid}/files", id: "listPreviewFiles",
			op:    withQuery[shape.PreviewFilesQuery, shape.Page[shape.PlannedFile]]((*API).listPreviewFiles),
			about: "List the files of a preview by index."},
		route{at: "POST /jobs", id: "startJob", op: withBody[shape.NewJob, shape.JobDetail]((*API).startJob), status: 201,
			about: "Start a job from its preview. 409 if the preview is running, has failed or was already started."},
		route{at: "GET /jobs", id: "listJobs", op: withQuery[deferred[shape.JobsQuery], shape.Page[shape.Job]]((*API).listJobs),
			about: "List jobs, newest first."},
		route{at: "GET /jobs/{id:uuid}", id: "getJob", op: noInput[shape.JobDetail]((*API).getJob),
			about: "Get a job. Messages of the daemon protocol keep its field names, with enums as words and durations in seconds."},
		route{at: "GET /jobs/{id:uuid}/timeline", id: "getJobTimeline",
			op: withQuery[deferred[shape.ArchivePageQuery], shape.Page[shape.JobEntry]]((*API).jobTimeline), also: []int{409},
			about: "List the events of a job, oldest first. Their cursors also work on its stream."},
		route{at: "GET /jobs/{id:uuid}/stream", id: "streamJob", op: withQuery[shape.StreamQuery, written[none]]((*API).streamJob),
			forms: []content{asStream(shape.JobRecord{}, shape.GapRecord{})}, also: []int{429},
			about: "Stream the changes of a job. Sends the current job, a record for each event or progress report, and `end` once the " +
				"job has ended."},
		route{at: "GET /archive/commands/{id:uuid}/explain", id: "explainDaemonCommand",
			op:    noInput[shape.DaemonCommandExplanation]((*API).explainDaemonCommand),
			about: "Explain the state of a command to a daemon."},
		route{at: "GET /jobs/{id:uuid}/explain", id: "explainJob", op: noInput[shape.JobExplanation]((*API).explainJob),
			about: "Explain the state of a job. `marked` repeats each sentence in parts, whose `kind` is server, step, daemon_command, " +
				"command_line or absent; `id` is a command line's first argument. The `code` of the summary is the wait reason or the " +
				"state; that of the next action is `nothing` if no user is needed; others are daemon_offline, wait_detail, " +
				"returns_to, side or empty."},
		route{at: "POST /jobs/{id:uuid}/cancel", id: "cancelJob", op: withBody[shape.JobReason, shape.JobDetail]((*API).cancelJob),
			bodyOptional: true,
			about:        "Cancel a job. A committed move keeps both copy and source; see `cancel_effect`. 409 if its state does not allow it."},
		route{at: "POST /jobs/{id:uuid}/restore", id: "restoreJob", op: withBody[shape.JobReason, shape.JobDetail]((*API).restoreJob),
			bodyOptional: true,
			about: "Restore evicted content from the trash. The job ends as cancelled. For a refresh, start and return a job " +
				"that undoes it and the later refreshes of that copy. 409 if there is nothing to restore."},
		route{at: "POST /jobs/{id:uuid}/retry", id: "retryJob", op: withBody[shape.JobRetry, shape.JobDetail]((*API).retryJob),
			bodyOptional: true,
			about:        "Retry a waiting job and allow more attempts. 409 if its state does not allow it."},
		route{at: "POST /jobs/{id:uuid}/resolve", id: "resolveJob", op: withBody[shape.JobResolution, shape.JobDetail]((*API).resolveJob),
			bodyOptional: true,
			about:        "Resolve a held job. 409 if it is not held."},
	)
}
