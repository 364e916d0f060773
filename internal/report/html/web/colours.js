// The page's colours are in theme.css, for light and dark; canvases have to ask for them.

/**
 * @param {string} name
 * @returns {string}
 */
export function colour(name) {
	return getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
}

/**
 * Returns a colour of the palette. Beyond its end, hues are spaced by the golden angle.
 * @param {number} i
 * @returns {string}
 */
export function lineColour(i) {
	return colour(`line${i}`) || `hsl(${Math.round(i * 137.5) % 360} 70% ${colour("generated")})`;
}

/**
 * A pattern of slanted lines, so that a fault is not told by its tint alone.
 * @param {CanvasRenderingContext2D} ctx
 * @param {string} stroke
 * @returns {CanvasPattern | string}
 */
export function hatch(ctx, stroke) {
	const size = 8 * devicePixelRatio;
	const tile = document.createElement("canvas");
	tile.width = tile.height = size;
	const pen = tile.getContext("2d");
	if (!pen) return stroke;
	pen.strokeStyle = stroke;
	pen.lineWidth = devicePixelRatio;
	pen.beginPath();
	for (const x of [-size / 2, size / 2, (3 * size) / 2]) {
		pen.moveTo(x - size / 2, size + size / 2 - size / 2);
		pen.lineTo(x + size / 2, 0);
	}
	pen.stroke();
	return ctx.createPattern(tile, "repeat") ?? stroke;
}
