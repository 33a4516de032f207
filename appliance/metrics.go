package appliance

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func counter(name, help string, labels ...string) *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
}

// gauge is a value in memory that is read when it is asked for.
func gauge(name, help string, read func() float64) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, read)
}

// scrapeTimeout bounds the reads of one scrape.
const scrapeTimeout = 2 * time.Second

// scraped is a gauge whose value is read from the database when it is asked for; -1 says that it could not be read.
func scraped(name, help string, read func(context.Context) (float64, error)) prometheus.Collector {
	return gauge(name, help, func() float64 {
		ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
		defer cancel()
		v, err := read(ctx)
		if err != nil {
			return -1
		}
		return v
	})
}
