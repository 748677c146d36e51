// Lines over time, drawn as SVG.
import {h, svg, short, time} from './dom.js';

const kWidth = 1000,
  kHeight = 220,
  kLeft = 0,
  kBottom = 8,
  kTop = 12;

function niceTop(value) {
  const step = 10 ** Math.floor(Math.log10(Math.max(value, 10)));
  return [1, 2, 5, 10].map((f) => f * step).find((top) => top >= value);
}

function path(values, x, y) {
  let text = '',
    drawing = false;
  values.forEach((value, i) => {
    if (value == null) return (drawing = false); // a gap: the node didn't answer
    text += `${drawing ? 'L' : 'M'}${x(i).toFixed(1)} ${y(value).toFixed(1)}`;
    drawing = true;
  });
  return text;
}

/// lines: [{name, colour, values}]; marks: [{at_ms, text, level}].
export function curve({lines, step_s, until_ms, marks, unit}) {
  const length = Math.max(0, ...lines.map((line) => line.values.length));
  if (length < 2)
    return h('p', {class: 'quiet'}, 'The curve begins once there are a few measurements.');
  const top = niceTop(Math.max(1, ...lines.flatMap((line) => line.values.map((v) => v || 0))));
  const x = (i) => kLeft + (i / (length - 1)) * (kWidth - kLeft);
  const y = (value) => kHeight - kBottom - (value / top) * (kHeight - kBottom - kTop);
  const begin = until_ms - (length - 1) * step_s * 1000;
  const inside = marks.filter((mark) => mark.at_ms > begin && mark.at_ms <= until_ms);
  const at = (ms) => x((ms - begin) / 1000 / step_s);
  const last = (values) => values.findLast((v) => v != null);
  return h(
    'figure',
    {class: 'curve'},
    h(
      'div',
      {class: 'plot'},
      h('span', {class: 'top'}, `${short(top)} ${unit}`),
      svg(
        'svg',
        {
          viewBox: `0 0 ${kWidth} ${kHeight}`,
          preserveAspectRatio: 'none',
          role: 'img',
          'aria-label': lines.map((l) => `${l.name}: ${short(last(l.values))} ${unit}`).join('; '),
        },
        [0, 0.5, 1].map((f) =>
          svg('line', {class: 'grid', x1: kLeft, x2: kWidth, y1: y(top * f), y2: y(top * f)}),
        ),
        inside.map((mark) =>
          svg(
            'line',
            {
              class: `mark ${mark.level}`,
              x1: at(mark.at_ms),
              x2: at(mark.at_ms),
              y1: 0,
              y2: kHeight,
            },
            svg('title', {}, mark.text),
          ),
        ),
        lines.map((line) =>
          svg('path', {d: path(line.values, x, y), stroke: line.colour, class: 'line'}),
        ),
      ),
      h('span', {class: 'begin'}, time(begin)),
      h('span', {class: 'end'}, time(until_ms)),
    ),
    h(
      'figcaption',
      {},
      lines.map((line) =>
        h(
          'span',
          {class: 'key'},
          h('i', {style: `color:${line.colour}`}),
          line.name,
          ' ',
          h('b', {}, line.values.at(-1) == null ? '–' : short(line.values.at(-1))),
        ),
      ),
      inside.length ? h('span', {class: 'key'}, h('i', {class: 'mark-key'}), 'events') : null,
    ),
  );
}
