/** For `import()`. The routes' schemas take long to build, and a command such as `rollcall run` never calls the hub. */
export { routes } from '@rollcall/protocol';
