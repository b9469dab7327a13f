import { render } from 'preact';
import './styles/tokens.css';

render(<h1>Rollcall</h1>, document.getElementById('app') ?? document.body);
