/** Loaded on demand, because the layout library is large. */
import './map.css';

export { MapDrawing } from './map-drawing.tsx';
export { MapTable } from './map-table.tsx';
