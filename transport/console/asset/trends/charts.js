// Draws the charts of the trends page with uPlot. The numbers, names and colours are those of the server's SVG.
'use strict';
{
  const plots = new Map(); // by their element
  const dark = matchMedia('(prefers-color-scheme: dark)');
  const zone = () => document.documentElement.dataset.zone;
  const timeFormat = options => new Intl.DateTimeFormat('en-GB', {timeZone: zone(), ...options});
  const clock = {hour: '2-digit', minute: '2-digit'};
  const day = {day: 'numeric', month: 'short'};
  const element = (tag, properties) => Object.assign(document.createElement(tag), properties);

  const spans = [[3600e3, 'h'], [60e3, 'min'], [1e3, 's'], [1, 'ms']];
  const roundSteps = Array.from({length: 15}, (_, power) => [1, 2, 5].map(n => n * 10 ** power)).flat();
  const units = {
    count: {text: n => n.toLocaleString('en'), tick: n => n.toLocaleString('en', {notation: 'compact', maximumSignificantDigits: 3}), steps: roundSteps},
    percent: {text: n => `${+n.toFixed(2)}%`, most: 100},
    ms: {
      text(n) {
        const [size, name] = spans.find(([size]) => n >= size) ?? spans.at(-1);
        return `${+(n / size).toFixed(1)} ${name}`;
      },
      steps: [...roundSteps.filter(n => n <= 10e3), ...[.5, 1, 2, 5, 10, 30].map(n => n * 60e3), ...roundSteps.map(n => n * 3600e3)],
    },
  };

  function dataOf(chart) {
    const {from, step} = chart.parentElement.dataset;
    const times = Array.from({length: chart.querySelector('svg').viewBox.baseVal.width + 1}, (_, i) => +from + i * step);
    return [times, ...[...chart.querySelectorAll('path')].map(path => {
      const values = times.map(() => null);
      for (const [, i, value] of path.getAttribute('d').matchAll(/[ML](\d+) ([\d.]+)/g)) values[i] = +value;
      return values;
    })];
  }

  // Zooming loads the range, so that it gets finer steps, the cards follow, and Back undoes it.
  function zoom(plot) {
    const {left, width} = plot.select;
    if (!width) return;
    const [times] = plot.data;
    const iso = seconds => new Date(seconds * 1000).toISOString().replace('.000', '');
    const query = new URLSearchParams(location.search);
    query.delete('last');
    query.delete('step');
    query.set('since', iso(times[plot.posToIdx(left)]));
    query.set('until', iso(times[plot.posToIdx(left + width)] + times[1] - times[0]));
    location.search = query;
  }

  function showValues(plot, readout, chart) {
    const {idx, left} = plot.cursor;
    readout.hidden = idx == null;
    if (readout.hidden) return;
    readout.classList.toggle('right', left < plot.over.clientWidth / 2);
    readout.replaceChildren(element('div', {className: 'muted', textContent: timeFormat({...day, ...clock}).format(plot.data[0][idx] * 1000)}));
    chart.querySelectorAll('figcaption span').forEach((name, i) => {
      const value = plot.data[i + 1]?.[idx];
      const textContent = value == null ? '–' : units[chart.dataset.unit].text(value);
      readout.appendChild(element('div')).append(element('b', {textContent}), name.cloneNode(true));
    });
  }

  function timeLabels(_, ticks) {
    const [time, date] = [timeFormat(clock), timeFormat(day)];
    return ticks.map(tick => (time.format(tick * 1000) === '00:00' ? date : time).format(tick * 1000));
  }

  // A value between two gaps has no line, so it gets a dot.
  const lonePoints = ({data}, series) => data[series].flatMap((value, i, all) => value != null && all[i - 1] == null && all[i + 1] == null ? [i] : []);

  // An interval that is still filling looks like a sudden drop, so its line is pale.
  const paleAtEnd = colour => ({ctx, bbox, data}) => {
    if (!(bbox.width > 0) || data[0].length < 3) return colour;
    const line = ctx.createLinearGradient(bbox.left, 0, bbox.left + bbox.width, 0);
    const last = 1 - 1 / (data[0].length - 1);
    line.addColorStop(last, colour);
    line.addColorStop(last, colour.replace(')', ', .25)'));
    return line;
  };

  function create(box, chart, colours) {
    const style = getComputedStyle(box);
    const unit = units[chart.dataset.unit];
    const axis = {stroke: style.getPropertyValue('--muted'), font: `11px ${style.fontFamily}`, ticks: {show: false}};
    const filling = 'filling' in chart.parentElement.dataset;
    const readout = element('div', {className: 'readout', hidden: true});
    const plot = new uPlot({
      width: box.clientWidth,
      height: box.clientHeight,
      padding: [10, 18, 0, 0],
      legend: {show: false},
      tzDate: seconds => uPlot.tzDate(new Date(seconds * 1000), zone()),
      cursor: {y: false, drag: {setScale: false, dist: 8}, sync: {key: 'trends', filters: {pub: type => ['mousemove', 'mouseleave'].includes(type)}}},
      scales: {y: {range: (_, least, most) => [0, Math.min((most || 1) * 1.1, unit.most ?? Infinity)]}},
      axes: [
        {...axis, size: 26, space: 64, grid: {show: false}, values: timeLabels},
        {...axis, size: 48, grid: {stroke: style.getPropertyValue('--line'), width: 1}, incrs: unit.steps, values: (_, ticks) => ticks.map(unit.tick ?? unit.text)},
      ],
      series: [{}, ...colours.map(stroke => ({
        stroke: filling ? paleAtEnd(stroke) : stroke, width: 1.5, fill: colours.length > 2 ? null : stroke.replace(')', ', .08)'),
        points: {show: false, filter: lonePoints, size: 4, stroke, fill: stroke},
      }))],
      hooks: {setSelect: [zoom], setCursor: [plot => showValues(plot, readout, chart)]},
    }, dataOf(chart), box);
    plot.over.append(readout);
    return plot;
  }

  const resized = new ResizeObserver(changes => {
    for (const {target} of changes) plots.get(target)?.plot.setSize({width: target.clientWidth, height: target.clientHeight});
  });

  function remove(box) {
    plots.get(box)?.plot.destroy();
    plots.delete(box);
    resized.unobserve(box);
  }

  function draw() {
    [...plots.keys()].filter(box => !box.isConnected).forEach(remove);
    for (const box of document.querySelectorAll('.plot')) {
      const chart = box.closest('.chart');
      const colours = [...chart.querySelectorAll('figcaption i')].map(dot => getComputedStyle(dot).color);
      const look = `${colours} ${zone()}`;
      if (plots.get(box)?.look === look) {
        plots.get(box).plot.setData(dataOf(chart));
        continue;
      }
      remove(box);
      plots.set(box, {look, plot: create(box, chart, colours)});
      resized.observe(box);
    }
  }

  draw();
  document.addEventListener('console:updated', draw);
  dark.addEventListener('change', draw);
}
