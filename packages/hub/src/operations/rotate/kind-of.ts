export { rotatorOf as kindOf } from './rotator-of.ts';
