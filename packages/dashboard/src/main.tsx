import { render } from 'preact';
import { windowBrowser } from './adapters/window-browser.ts';
import { App } from './app/shell.tsx';
import { applyStoredTheme } from './app/top-bar.tsx';
import './styles/index.css';

applyStoredTheme(windowBrowser);
render(<App browser={windowBrowser} />, document.getElementById('app') ?? document.body);
