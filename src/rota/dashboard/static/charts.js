// Draws each element with a data-chart attribute as a uPlot chart.
"use strict";

const charts = (() => {
  const plots = new Map();
  const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
  const TIME_STEPS = [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1200, 1800,
    3600, 7200, 21600, 43200, 86400, 172800, 604800, 2592000, 31536000];

  function format(value, unit) {
    if (value === null) return "–";
    if (unit !== "seconds" || value === 0) return compact.format(value);
    const [name, size] = [["d", 86400], ["h", 3600], ["min", 60], ["s", 1]].find(([, size]) => value >= size) ?? ["ms", 0.001];
    return `${compact.format(value / size)} ${name}`;
  }

  function clock(seconds, options) {
    return zone.format(new Date(seconds * 1000), options);
  }

  function showTooltip(plot, tooltip, spec) {
    const { idx, left } = plot.cursor;
    tooltip.hidden = idx === null || left < 0;
    if (tooltip.hidden) return;
    const at = plot.data[0][idx];
    tooltip.replaceChildren(`${clock(at, { dateStyle: "medium", timeStyle: "short" })} ${zone.name(new Date(at * 1000))}`);
    spec.series.forEach((series, index) => {
      const row = tooltip.appendChild(document.createElement("div"));
      row.appendChild(document.createElement("span")).className = `dot ${series.tone}`;
      row.append(` ${series.label}: ${format(plot.data[index + 1][idx], spec.unit)}`);
    });
    tooltip.style.left = `${left > plot.over.clientWidth / 2 ? left - tooltip.offsetWidth - 12 : left + 12}px`;
  }

  function line(element, series, index) {
    const colour = getComputedStyle(element.closest(".chart").querySelectorAll(".legend .dot")[index]).getPropertyValue("--mark");
    return {
      stroke: colour,
      width: 1.75,
      fill: (plot) => {
        const gradient = plot.ctx.createLinearGradient(0, plot.bbox.top, 0, plot.bbox.top + plot.bbox.height);
        gradient.addColorStop(0, `${colour}40`);
        gradient.addColorStop(1, `${colour}05`);
        return gradient;
      },
      // A value between two gaps has no line, so it needs a point.
      points: {
        show: false,
        size: 5,
        fill: colour,
        filter: (plot, number) => {
          const values = plot.data[number];
          return values.flatMap((value, at) => (value && values[at - 1] == null && values[at + 1] == null ? [at] : []));
        },
      },
    };
  }

  function create(element, spec, data) {
    const axis = {
      font: "11px Inter, system-ui, sans-serif",
      stroke: () => getComputedStyle(element.closest(".chart").querySelector(".legend")).color,
      ticks: { show: false },
    };
    const tooltip = Object.assign(document.createElement("div"), { className: "tooltip", hidden: true });
    const plot = new uPlot({
      width: element.clientWidth,
      height: element.clientHeight,
      padding: [8, 28, 0, 0], // half of the last label may lie beyond the end of the axis
      legend: { show: false },
      ...(zone.utc && { tzDate: (seconds) => uPlot.tzDate(new Date(seconds * 1000), "UTC") }),
      cursor: { y: false, drag: { x: false, y: false }, sync: { key: "page" } },
      scales: { y: { range: (_, min, max) => [0, max ? max * 1.1 : 1] } },
      series: [{}, ...spec.series.map((series, index) => line(element, series, index))],
      axes: [
        {
          ...axis, size: 26, space: 80, grid: { show: false },
          values: (_, ticks, index, space, step) =>
            ticks.map((tick) => clock(tick, step >= 86400 ? { month: "short", day: "numeric" } : { timeStyle: "short" })),
        },
        {
          ...axis, size: 54, space: 32, ...(spec.unit === "seconds" && { incrs: TIME_STEPS }),
          grid: { width: 1, stroke: () => getComputedStyle(element.closest(".chart")).borderTopColor },
          values: (_, ticks) => ticks.map((tick) => format(tick, spec.unit)),
        },
      ],
      hooks: { setCursor: [(self) => showTooltip(self, tooltip, spec)] },
    }, data, element);
    plot.over.append(tooltip);
    return plot;
  }

  const sizes = new ResizeObserver((entries) => {
    for (const { target } of entries) plots.get(target)?.setSize({ width: target.clientWidth, height: target.clientHeight });
  });

  function draw() {
    for (const [element, plot] of plots) {
      if (element.isConnected) continue;
      plot.destroy();
      plots.delete(element);
      sizes.unobserve(element);
    }
    for (const element of document.querySelectorAll("[data-chart]")) {
      const spec = JSON.parse(element.dataset.chart);
      const data = [spec.times, ...spec.series.map((series) => series.values)];
      if (plots.has(element)) {
        plots.get(element).setData(data);
      } else {
        plots.set(element, create(element, spec, data));
        sizes.observe(element);
      }
    }
  }

  function repaint() {
    for (const plot of plots.values()) plot.redraw(true, true);
  }

  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", repaint);
  document.fonts.ready.then(repaint);
  return { draw, repaint };
})();
