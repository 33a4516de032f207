package console

import (
	"slices"

	"signalbox/appliance/kit/fault"
)

// routes returns the table.
func routes() []route {
	return slices.Concat(
		shellRoutes(),
		searchRoutes(),
		savedViewRoutes(),
		signInRoutes(),
		accountRoutes(),
		sessionRoutes(),
		invitationRoutes(),
		nowRoutes(), doorRoutes(),
		trendRoutes(), workerRoutes(), queueRoutes(), agentRoutes(),
		failureRoutes(),
		taskRoutes(),
		bulkRetryRoutes(),
		waitingRoutes(), heldRoutes(),
		commandRoutes(),
		roomRoutes(), bridgeRoutes(),
		archiveRoutes(),
		scheduleRoutes(),
		automationRoutes(),
		notificationRoutes(),
		projectRoutes(),
		memberRoutes(),
		peopleRoutes(),
		keyRoutes(), setupRoutes(), apiReferenceRoutes(),
		auditRoutes(),
		systemRoutes(),
		[]route{
			show("", func(v *visit) (*page, error) { return goTo(v.url()), nil }).forAnybody(),
			show("/", func(*visit) (*page, error) { return nil, fault.New(fault.NotFound, "there is no such page") }),
		},
	)
}

// route is one path below Prefix. A {slug} in it selects the visit's project.
type route struct {
	path      string
	open      bool // served without a session too
	get, post handler
}

// handler makes the answer to a visit. One that has written the answer itself returns nil, nil.
type handler func(*visit) (*page, error)

// show is a page. It must change nothing.
func show(path string, get handler) route { return route{path: path, get: get} }

// act is a button that acts at once: for what is harmless or can be undone.
func act(path string, post handler) route { return route{path: path, post: once(post)} }

// showOne is the page of the thing with the path's {id}. A name or the beginning of an id leads to the page's one URL.
func showOne(path string, resolve resolver, get func(v *visit, id string) (*page, error)) route {
	return show(path, func(v *visit) (*page, error) {
		id, redirect, err := v.wholeID(resolve)
		if id == "" {
			return redirect, err
		}
		return get(v, id)
	})
}

// about makes a page or a form once read has found what it is about.
func about[T, R any](read func(*visit) (T, error), build func(*visit, T) (*R, error)) func(*visit) (*R, error) {
	return func(v *visit) (*R, error) {
		subject, err := read(v)
		if err != nil {
			return nil, err
		}
		return build(v, subject)
	}
}

// aboutStored is about for what the API has below a collection, under the path's {id}.
func aboutStored[T, R any](collection string, build func(*visit, T) (*R, error)) func(*visit) (*R, error) {
	return about(func(v *visit) (subject T, err error) {
		err = v.get(collection+path(v.PathValue("id")), &subject)
		return subject, err
	}, build)
}

// forAnybody lets visitors in who have not signed in.
func (rt route) forAnybody() route {
	rt.open = true
	return rt
}
