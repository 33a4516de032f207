package api

// toolTable names the routes behind each tool by their operation ids. The first kind of a tool is its default.
func toolTable() []Tool {
	return []Tool{{
		Name: "get_status",
		Description: "Start here. Kind attention lists what needs a person now (failing tasks, lost workers, unserved queues, stuck " +
			"archive jobs), with ids and next steps. If you report all clear, add what is in not_watched. " +
			"Kind summary names the projects that you can read, and counts their workers, " +
			"queues and failures, and the archive's jobs. Kind server (API keys only) has version, disk space and backups.",
		kinds: []toolKind{{name: "attention", list: "listAttention"}, {name: "summary", list: "getSummary"},
			{name: "server", list: "getStatus"}},
	}, {
		Name: "read_failures",
		Description: "List a project's failure groups, most recently seen first. A group is the tasks that failed in the same way. " +
			"With since or until, in_period counts that period. " +
			"With id, get one with its latest failed tasks. Next: read_tasks with a task's id for its traceback.",
		kinds: []toolKind{{list: "listFailures", get: "getFailure", filters: "state task_name since until"}},
	}, {
		Name: "read_tasks",
		Description: "List a project's tasks, newest first. With id (the task_id), get one with its arguments, result and traceback. " +
			"To find an order id or a task name in all history, use words. " +
			"Kind count gives totals by state. For what ran on a day, give since, until and time activity. " +
			"Kind attempts with a task's id shows its attempts, retries and failure group. Kind command lists or gets what was sent " +
			"to workers, such as retries and cancels.",
		kinds: []toolKind{
			{name: "task", list: "listTasks", get: "findTask", flags: "brief partial",
				filters: "state name words search containing queue worker since until time failure sort"},
			{name: "count", list: "countTasks", flags: "partial", filters: "state name words search containing queue worker since until time failure"},
			{name: "attempts", get: "getTaskRelated"},
			{name: "command", list: "listCommands", get: "getCommand", filters: "status action"}},
	}, {
		Name:        "read_workers",
		Description: "List a project's workers with their state and queues, those online first. With id, get one in detail.",
		kinds:       []toolKind{{list: "listWorkers", get: "getWorker", flags: "paged", filters: "state queue search"}},
	}, {
		Name:        "read_queues",
		Description: "List a project's queues, with the number of waiting tasks where that is known.",
		kinds:       []toolKind{{list: "listQueues", flags: "paged", filters: "search"}},
	}, {
		Name: "read_schedules",
		Description: "List a project's schedules by name, or with kind scheduled_run their runs, newest first. With id, get one. " +
			"Use explain to learn why one did not run.",
		kinds: []toolKind{{name: "schedule", list: "listSchedules", get: "getSchedule", filters: "enabled"},
			{name: "scheduled_run", list: "listFires", get: "getFire", filters: "schedule_id status since"}},
	}, {
		Name: "read_jobs",
		Description: "List the archive's jobs, newest first: they copy, adopt or evict content. Kind daemon lists the machines that " +
			"run them. With id, get one. Use explain to learn what a job waits for.",
		kinds: []toolKind{{name: "job", list: "listJobs", get: "getJob", filters: "open daemon operation state"},
			{name: "daemon", list: "listDaemons", get: "getDaemon"}},
	}, {
		Name: "read_copies",
		Description: "List the archive's content by name: which machines hold a copy, when each was verified, and whether that is " +
			"safe. With id (the content's key), get one.",
		kinds: []toolKind{{list: "listCopies", get: "getContent", filters: "text daemon verdict missing"}},
	}, {
		Name: "explain",
		Description: "Explain in sentences why something is in its state, what it waits for and what to do: a project's task, command, " +
			"schedule or scheduled_run, or the archive's job or daemon_command. Kind message (API keys only) says whether a room's " +
			"message reached an agent.",
		Required: []string{"kind", "id"},
		kinds: []toolKind{{name: "task", get: "explainTask"}, {name: "command", get: "explainCommand"},
			{name: "schedule", get: "explainSchedule"}, {name: "scheduled_run", get: "explainFire"}, {name: "job", get: "explainJob"},
			{name: "daemon_command", get: "explainDaemonCommand"}, {name: "message", get: "explainMessage", filters: "agent"}},
	}}
}
